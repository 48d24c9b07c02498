--TEST--
Seeded random histories get the grants of a FIFO model, within 1 s plus 0.5 s for each dead waiter
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/history.inc';

$server = RedisServer::start();
$lock = new ScriptedLock($server->connect());
$mixes = [
	'mixed weights' => [[[1, 10], [2, 10], [5, 10], [9, 10], [10, 10]], 3],
	'permits and writers' => [[[1, 3], [1, 3], [2, 3], [0, 0]], 3],
	'readers and writers' => [[[1, 0], [0, 0]], 1],
	'a changing limit' => [[[1, 2], [2, 2], [1, 4], [3, 4], [1, 6], [6, 6]], 1],
];
foreach ($mixes as $mix => [$kinds, $mostDeaths]) {
	$wakeUps = $grants = 0;
	$problem = null;
	for ($seed = 1; $seed <= (getenv('TEST_SEEDS') ?: 15) && $problem === null; $seed++) {
		mt_srand($seed);
		$history = new RandomHistory($lock, $kinds, $mostDeaths);
		try {
			for ($step = 0; $step < 100; $step++) {
				$history->step();
			}
		} catch (LogicException $difference) {
			$problem = "seed $seed: {$difference->getMessage()}";
		}
		$wakeUps += $history->wakeUps;
		$grants += $history->grantsAfterWaiting;
	}
	check($problem === null, "$mix: $problem");
	check($grants > 100 && $wakeUps === $grants, "$mix: one wake-up a grant", grants: $grants, wakeUps: $wakeUps);
}

// A writer without a ticket rechecks in time, but the queue reads that only after the writer's entry has expired.
$announcements = [
	'a recheck' => fn () => $lock->run('poke', 2500),
	'the flag 1' => function () use ($lock): void {
		$lock->redis->must('SET', $lock->key('wait'), 1);
		$lock->redis->must('PEXPIREAT', $lock->key('wait'), intdiv($lock->now, 1000) + 2500);
	},
];
foreach ($announcements as $form => $announce) {
	$lock->redis->must('FLUSHALL');
	$lock->acquire('holder', [1, 0], false);
	$announce();
	$lock->advance(800_000);
	$ticket = $lock->acquire('reader', [1, 0], true)[2];
	$lock->advance(200_000);
	$announce();
	$lock->advance(700_000);
	check(is_array($lock->acquire('reader', [1, 0], true, $ticket)), "a writer keeps its place with $form");
}
done();
--EXPECT--
10 checks passed
