<?php

/*
 * A quorum with one node in each of three zones: what a free lock and a free set cost, and how often a lock changes
 * hands when its waiters are spread over the zones.
 *
 *     so=$(scripts/build); php -d extension="$so" bench/quorum.php "$so" [MILLISECONDS [SECONDS]]
 *
 * MILLISECONDS is the round trip between two zones (30), SECONDS the length of each run (10). A holder keeps the lock
 * for 20 ms, and wants it again 100 ms after its release. The exit status is 1 if 90 waiters get less than 0.6 times
 * the grants of 3.
 */

declare(strict_types=1);

require __DIR__ . '/../tests/php/quorum/zones.inc';

const WAITER = <<<'PHP'
	[$dsns, $name, $seconds] = $argument;
	$client = new RedisLock\Client($dsns, prefix());
	ready();
	// The waiters arrive within a second. Counting begins after one more.
	$begin = microtime(true) + 2.0;
	usleep(random_int(0, 1_000_000));
	for ($grants = 0; ($left = $begin + $seconds - microtime(true)) > 0; usleep(100_000)) {
		try {
			$client->lock($name)->synchronized(fn () => usleep(20_000), $left);
			$grants += (int) (microtime(true) > $begin && microtime(true) < $begin + $seconds);
		} catch (RedisLock\RedisLockException) {
		}
	}
	tell($grants);
	PHP;

$library = realpath($argv[1] ?? 'redislock.so');
if ($library === false || !extension_loaded('redislock')) {
	fwrite(STDERR, "usage: php -d extension=SO bench/quorum.php SO [MILLISECONDS [SECONDS]]\n");
	exit(2);
}
putenv('TEST_PHP_EXTRA_ARGS=-n -d extension=' . escapeshellarg($library));
$milliseconds = (int) ($argv[2] ?? 30);
$seconds = (float) ($argv[3] ?? 10);
$zones = new Zones(Quorum::start(3), $milliseconds);
$client = new RedisLock\Client($zones->dsns(0), prefix());
$free = ['lock' => $client->lock('free'), 'set of 100' => $client->locks(array_map(strval(...), range(1, 100)))];
foreach ($free as $what => $lock) {
	$times = [];
	for ($i = 0; $i < 9; $i++) {
		$begin = hrtime(true);
		if (!$lock->acquire(30.0) || !$lock->release()) {
			throw new RuntimeException("The $what is not free");
		}
		$times[] = (hrtime(true) - $begin) / 1e6;
	}
	sort($times);
	printf("a free %s, acquired and released: %.2f round trips\n", $what, $times[4] / $milliseconds);
}
$grants = [];
foreach ([3, 90] as $count) {
	$waiters = [];
	for ($i = 0; $i < $count; $i++) {
		$waiters[] = new Worker(WAITER, [$zones->dsns($i % 3), "job of $count", $seconds]);
	}
	start_together($waiters);
	$grants[$count] = array_sum(array_map(fn (Worker $waiter) => $waiter->hear(), $waiters));
	printf("%2d waiters, %d ms apart: %d grants in %g s\n", $count, $milliseconds, $grants[$count], $seconds);
}
$ratio = $grants[90] / max(1, $grants[3]);
printf("ratio: %.2f\n", $ratio);
exit($ratio >= 0.6 ? 0 : 1);
