<?php
/* The surface of the command-line tool, seen from outside: its help, its JSON and its exit statuses. */
declare(strict_types=1);

require_once __DIR__ . '/shape.inc';

/** @return array{int, string} the exit status, and standard output and error together */
function run_tool(Version $version, string $servers, string $arguments): array
{
	$command = sprintf(
		'cd / && REDISLOCK_SERVERS=%s REDISLOCK_PREFIX=test: %s %s -d redislock.timeout=20 %s %s </dev/null 2>&1',
		escapeshellarg($servers),
		escapeshellarg(PHP_BINARY),
		$version->phpOptions() . ' -d redislock.connect_timeout=20',
		escapeshellarg("$version->tree/bin/redislock"),
		$arguments,
	);
	exec($command, $lines, $status);
	return [$status, implode("\n", $lines)];
}

function describe_help(Version $version): array
{
	$surface = [];
	preg_match_all('/^  ([a-z][a-z-]*)  /m', run_tool($version, '', '--help')[1], $commands);
	foreach ($commands[1] as $command) {
		[, $help] = run_tool($version, '', "$command --help");
		preg_match_all('/^  (?:(-\w), )?(--[\w-]+)( \S)?/m', $help, $flags, PREG_SET_ORDER | PREG_UNMATCHED_AS_NULL);
		foreach ($flags as [, $short, $long, $value]) {
			$surface["$command $long"] = ['value' => $value === null ? 'a switch' : 'an option with a value'];
			$surface += $short === null ? [] : ["$command $short" => ['value' => $long]];
		}
		preg_match_all('/^ {2,4}(\d+)  /m', $help, $statuses);
		foreach ($statuses[1] as $status) {
			$surface["$command, exit status $status"] = [];
		}
	}
	return $surface;
}

function describe_runs(Version $version, string $label, string $servers, array $runs): array
{
	$surface = [];
	foreach ($runs as $arguments) {
		[$status, $output] = run_tool($version, $servers, $arguments);
		// What doctor finds depends on the machine and its load.
		$surface["$label, $arguments: status"] = ['value' => str_starts_with($arguments, 'doctor') ? null : $status];
		foreach (preg_grep('/^[{[]/', explode("\n", $output)) as $line) {
			$surface += describe_shape("$label, $arguments: JSON", json_decode($line, true, 512, JSON_THROW_ON_ERROR));
		}
	}
	return $surface;
}

function describe_tool(Version $version): array
{
	[$server, $closed] = [RedisServer::start(), RedisServer::start(['requirepass' => 'secret'])];
	$nodes = [RedisServer::start(), RedisServer::start(), RedisServer::start()];
	$quorum = implode(',', array_map(fn ($node) => $node->dsn(), $nodes));
	$surface = describe_help($version) + describe_runs($version, 'quorum', $quorum, ['quorum-init -j --yes']);

	foreach (['server' => $server->dsn(), 'quorum' => $quorum] as $label => $servers) {
		$client = new RedisLock\Client($servers, 'test:', 20.0, 20.0);
		foreach (['held', 'forced', "binary\xff"] as $name) {
			$client->lock($name, 120.0, autoRelease: false)->acquire(token: 'token');
		}
		$surface += describe_runs($version, $label, $servers, [
			'ls -j', 'inspect -j held --token', 'inspect -j free', 'inspect held --test', 'inspect free --test',
			'top -j --count 1 --interval 0.2', 'watch -j held --until held', 'watch held --until free --for 0.1',
			'run -j held true', 'run -E 9 held true', 'run -j -v job sh -c "exit 7"', 'run other /nonexistent',
			'run variables printenv REDISLOCK_NAME REDISLOCK_FENCE', 'doctor -j -v', 'release -j held --token wrong',
			'release -j held --token token', 'release -j forced --force --yes',
			'run --at-least 100 cron true', 'run -j cron true', 'inspect -j cron', 'ls -j cron',
		]);
	}
	$server->client(timeout: 20.0)->semaphore('permits', 2, 120.0, autoRelease: false)->acquire();
	$runs = ['ls -j permits', 'inspect -j permits', 'bench -j -t 0.2 -w 2', 'inspect -j', 'unknown', '--version'];
	return $surface + describe_runs($version, 'server', $server->dsn(), $runs)
		+ describe_runs($version, 'no password', $closed->dsn(), ['ls -j', 'inspect -j held'])
		+ describe_runs($version, 'no server', 'unix:///nonexistent', ['ls -j', 'inspect -j held'])
		+ describe_runs($version->onPolyfill(), 'no extension', $server->dsn(), ['ls']);
}
