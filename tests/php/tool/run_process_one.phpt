--TEST--
redislock run as process 1 of a container
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
exec('unshare --map-root-user --pid --fork --mount-proc true 2>&1', $output, $status);
if ($status !== 0) {
	die('skip no network namespace can be made here');
}
--FILE--
<?php
require __DIR__ . '/scene.inc';

$child = fn (int $pid, int $i = 0): int => (int) explode(' ', file_get_contents("/proc/$pid/task/$pid/children"))[$i];
// Without --mount-proc, /proc shows the ids of the outer namespace.
foreach (['--mount-proc', ''] as $proc) {
	$start = "unshare --map-root-user --pid --fork --kill-child $proc " . Scene::run('--ttl 4');
	foreach (['sh worker; true' => 143, 'sh worker & exit 3' => 3] as $script => $status) {
		$scene = new Scene("$start sh -c '$script'");
		$scene->worker();
		if ($status === 143) {
			// The worker's own id is that of its namespace. The first child of `run` is the watchdog.
			await_sleep($child($child($child($scene->pid), 1)));
			signal_process($child($scene->pid), SIGTERM);
			$scene->awaitSignal();
		}
		$last = PHP_INT_MAX;
		wait_until(function () use ($scene, &$last): bool {
			[$before, $last] = [$last, redis()->must('PTTL', lock_key($scene->name))];
			return $last < 0 || $last > $before;
		}, 'a renewal', every: 0.02);
		check($last > 0, "$proc $script: the lock outlasts the command", log: $scene->log());
		$scene->finish();
		same([$status, true], [$scene->status(), is_free($scene->name)], "$proc $script: the orphan is reaped");
	}
}
done();
--EXPECT--
8 checks passed
