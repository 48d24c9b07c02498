--TEST--
A lost SYN does not fail a call, although the kernel only repeats it after the connect timeout
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif_slow.inc';
require __DIR__ . '/namespace.inc';
if (namespace_command() === null) {
	echo 'skip no network namespace can be made here';
}
?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/namespace.inc';

enter_namespace();

/**
 * Drops every SYN of the next socket for each address, so that the kernel's repeat can never succeed.
 * Of two local ports, Linux uses the even one first.
 */
function lose_first_syn(): void
{
	static $port = 61_000;
	$port += 2;
	run_or_fail("echo $port " . ($port + 1) . ' >/proc/sys/net/ipv4/ip_local_port_range');
	run_or_fail("iptables -F INPUT && iptables -A INPUT -p tcp --syn --sport $port -j DROP");
}

$server = RedisServer::start(['bind' => ['127.0.0.3', '127.0.0.4']], tcp: true);
file_put_contents("$server->dir/hosts", "127.0.0.3 three.test\n127.0.0.11 three.test\n127.0.0.12 three.test\n");
run_or_fail("mount --bind $server->dir/hosts /etc/hosts");

// Each case has its own host, because clients share their connections.
$cases = [
	'the default settings' => "redis://127.0.0.3:$server->port",
	'a short connect timeout' => "redis://127.0.0.4:$server->port?connect_timeout=0.5",
	'the first of three addresses' => "redis://three.test:$server->port",
];
foreach ($cases as $name => $dsn) {
	$fence = despite_timeouts(function () use ($name, $dsn): ?int {
		lose_first_syn();
		return acquire_briefly((new RedisLock\Client($dsn, prefix()))->lock($name . hrtime(true)));
	});
	check($fence > 0, "$name: the lock is acquired");
	require_dropped_packets();
	wait_until(fn () => !str_contains(file_get_contents('/proc/net/tcp'), ' 02 '), "$name: no socket is left");
}
done();
--EXPECT--
3 checks passed
