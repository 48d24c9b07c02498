--TEST--
LockSet: a batch keeps the order of names, so overlapping sets neither deadlock nor run together
--EXTENSIONS--
redislock
--FILE--
<?php

require __DIR__ . '/../include/process.inc';

// A set is acquired in batches, so its TTL must be longer than four round trips to Redis. Otherwise, acquire() throws
// a LostException.
$client = client();
$fences = fn (string ...$names) => array_map(fn (string $name) => $client->inspect($name)['fence'], $names);
$awaited = fn (string $name) => redis()->must('EXISTS', side_key(lock_key($name), 'wait')) === 1;
[$first, $second] = [$client->lock('c', 600.0), $client->lock('f', 600.0)];
$first->acquire();
$second->acquireRead();
same(null, $client->locks(range('a', 'h'))->acquire(), 'a set with a held name is refused');
same([null, null, null], $fences('d', 'e', 'g'), 'and never took the later names');
$worker = new Worker(<<<'PHP'
	$set = client($argument)->locks(range('a', 'h'), 600.0);
	tell(array_keys($set->acquire(60.0)));
	tell($set->release());
	PHP, prefix());
wait_until(fn () => $awaited('c'), 'the set waits');
same([false, false, true, true], array_map(is_free(...), ['a', 'b', 'd', 'e']), 'it holds only the earlier names');
$first->release();
wait_until(fn () => $awaited('f') && !is_free('e'), 'the set waits again');
same([null, null], $fences('g', 'h'), 'it took no later name before either wait');
$second->release();
same([range('a', 'h'), true], [$worker->hear(), $worker->hear()], 'and then gets all');

$code = <<<'PHP'
	[$prefix, $seed] = $argument;
	mt_srand($seed);
	$overlaps = 0;
	ready();
	for ($i = 0; $i < 40; $i++) {
		$names = array_rand(array_flip(range('a', 'l')), 5);
		client($prefix)->locks($names, 600.0)->synchronized(function () use ($names, $prefix, &$overlaps) {
			$overlaps += 5 - redis()->must('SADD', "{$prefix}inside", ...$names);
			redis()->must('SREM', "{$prefix}inside", ...$names);
		}, 30.0);
	}
	tell($overlaps);
	PHP;
$workers = array_map(fn (int $seed) => new Worker($code, [prefix(), $seed]), [1, 2, 3]);
start_together($workers);
same([0, 0, 0], array_map(fn (Worker $each) => $each->hear(), $workers), 'random sets exclude each other');
done();
--EXPECT--
6 checks passed
