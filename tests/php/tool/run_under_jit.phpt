--TEST--
redislock run: with the JIT on, the watchdog ends the job whenever SIGKILL hits run
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
if (!function_exists('opcache_get_status') || !(opcache_get_status(false)['jit']['on'] ?? false)) {
	die('skip needs the JIT');
}
--FILE--
<?php
require __DIR__ . '/scene.inc';

// After SIGTERM, run enters code that it has not run before. If the JIT compiles that into memory which the watchdog
// shares, about one kill in three leaves it half written.
mt_srand(1);
for ($round = 1; $round <= 20; $round++) {
	$scene = new Scene(Scene::run() . ' setsid --fork --wait sh worker');
	await_sleep($scene->worker());
	signal_process($scene->pid, SIGTERM);
	$scene->awaitSignal();
	usleep(mt_rand(0, 8000));
	signal_process($scene->pid, SIGKILL);
	wait_until(fn () => !$scene->works(), "the job of round $round has ended");
	same(137, $scene->status(), 'run was still waiting for it');
}

$said = tool(['doctor'], settings: ['redislock.interrupt' => '1']);
check(str_contains($said['out'], 'opcache.jit is enabled'), 'doctor still sees the JIT of this PHP', said: $said);
done();
--EXPECT--
21 checks passed
