--TEST--
redislock run: strangers are not read in every scan, and a new session of a daemon is no part of the job
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
--FILE--
<?php
namespace RedisLock\Tool\Run;

require __DIR__ . '/scene.inc';
load_tool_classes();

function file_get_contents(string $path): string|false
{
	$GLOBALS['read'][$path] = true;
	return \file_get_contents($path);
}

/** @return array<string, true> the files that one scan has read */
function watch(Job $job): array
{
	$GLOBALS['read'] = [];
	return wait_until(function () use ($job) {
		$job->watch();
		return $GLOBALS['read'] ?: null;
	}, 'the job is scanned');
}

// Each process below ends with its input, so with this test.
$job = new Job(ownGroup: false);
$first = proc_open(['setsid', '--fork', 'sh', '-c', 'echo $$; exec cat'], [['pipe', 'r'], ['pipe', 'w']], $others);
$stranger = (int) fgets($others[1]);
$marker = $job->enter();
$script = 'echo $$; read word; setsid --fork --wait sh -c \'echo $$; cat; true\'';
$second = proc_open(['setsid', '--fork', 'sh', '-c', $script], [['pipe', 'r'], ['pipe', 'w']], $pipes);
$daemon = (int) fgets($pipes[1]);
wait_until(fn () => !proc_get_status($first)['running'], 'the stranger has detached');
wait_until(fn () => !proc_get_status($second)['running'], 'the daemon has detached');

same(true, isset(watch($job)["/proc/$stranger/stat"]), 'a stranger is read once');
same(false, isset(watch($job)["/proc/$stranger/stat"]), 'and not again');

// As PostgreSQL does for each connection, here just before Ctrl-C.
fwrite($pipes[0], "go\n");
$child = (int) fgets($pipes[1]);
same($child, posix_getsid($child), 'a child of the daemon has started a session');
$job->keepOrphans(fromTerminal: true);
same([], array_intersect([$stranger, $daemon, $child], array_keys($job->keepMembers())), 'none of them is a member');

// The watchdog hears from `run` that a process is a member after all.
watch($job);
$job->keepMembers([$stranger => ['session' => $stranger, 'start' => 0]]);
watch($job);
same(true, isset($job->keepMembers()[$stranger]), 'a process that is kept stays a member');
done();
--EXPECT--
5 checks passed
