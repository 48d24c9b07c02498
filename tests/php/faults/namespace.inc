<?php
/* For tests that need a network, or files in /etc, of their own. Read by --SKIPIF-- too, so it needs nothing. */
declare(strict_types=1);

/** How to run a command as root of namespaces of its own. Null: this machine or this user cannot. */
function namespace_command(): ?string
{
	// Without a user namespace for those who are root already and may not make one.
	foreach (['unshare --user --map-root-user --net --mount', 'unshare --net --mount'] as $command) {
		exec("env -u LD_PRELOAD $command sh -c 'ip link set lo up && iptables -A INPUT -p tcp --dport 1 -j DROP && mount --bind /dev/null /etc/hostname' 2>&1", $output, $status);
		if ($status === 0) {
			return $command;
		}
	}
	return null;
}

/** Runs this test once more within namespaces, with only a loopback. Returns there, and does not return here. */
function enter_namespace(): void
{
	if (getenv('TEST_IN_NAMESPACE') !== false) {
		run_or_fail('ip link set lo up');
		return;
	}
	putenv('TEST_IN_NAMESPACE=1');
	// What is preloaded into this test is for PHP, and not for the programs before it.
	$preload = getenv('LD_PRELOAD');
	$environment = $preload === false ? '' : 'env LD_PRELOAD=' . escapeshellarg($preload) . ' ';
	passthru('env -u LD_PRELOAD ' . namespace_command() . ' ' . $environment . php_command() . ' ' . escapeshellarg($_SERVER['SCRIPT_FILENAME']), $status);
	exit($status);
}

function run_or_fail(string $command): void
{
	exec("env -u LD_PRELOAD sh -c " . escapeshellarg($command) . ' 2>&1', $output, $status);
	$status === 0 || throw new RuntimeException("$command: " . implode("\n", $output));
}

/** Throws unless the rules have dropped a packet since the last call. */
function require_dropped_packets(): void
{
	run_or_fail('iptables -L INPUT -nvx | grep -Eq "^ *[1-9][0-9]* +[0-9]+ +DROP" && iptables -Z INPUT');
}
