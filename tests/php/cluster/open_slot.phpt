--TEST--
While a slot moves key by key: holders renew and release, acquirers wait for it, and what a process leaves behind is released
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/process.inc';

$cluster = new Cluster();
$client = $cluster->client();
/** All in one slot. */
$names = array_map(fn (int $i) => "{batch}$i", range(1, 40));
$key = lock_key($names[0]);
$refused = fn (RedisServer $node, string $code): int => (int) sscanf($node->connect()->info('errorstats')["errorstat_$code"] ?? 'count=0', 'count=%d')[0];
if (redis_is_before('6.2')) {
	// It counts no errors. But each attempt that the target refuses comes with an ASKING.
	$refused = fn (RedisServer $node): int => $node->connect()->calls()['asking'] ?? 0;
}

// Half of the keys of a lock are there: the lock and its fence, but nobody waits.
$client->lock('{batch}free')->synchronized(fn () => null);
$lock = $client->lock($names[0], 60.0);
$confirmed = $client->lock($names[1], 60.0);
$unconfirmed = $client->lock($names[2], 60.0);
$fences = [$lock->acquire()];
$confirmed->acquire() && $unconfirmed->acquire();
$acquirer = null;
$cluster->moveSlot($key, before: function (RedisServer $source, RedisServer $target) use ($cluster, $lock, $confirmed, $unconfirmed, $refused, &$acquirer) {
	same(true, $lock->renew(90.0), 'open: renewed');
	same(true, $confirmed->release(), 'open: released');
	same(true, $unconfirmed->release(confirm: false), 'open: released without waiting');
	// The last attempt has only a tenth of the timeout for its answer.
	server_error('TRYAGAIN', fn () => $cluster->client(timeout: 3.0)->lock('{batch}free')->acquire(), 'open for longer than the call may take');
	// The source of Redis 6 answers ASK, and the target refuses.
	$refuser = redis_is_before('7.0') ? $target : $source;
	$before = $refused($refuser, 'TRYAGAIN');
	$acquirer = new Worker('tell(acquire_briefly((new RedisLock\Client($argument, prefix()))->lock("{batch}free")));', $cluster->dsn());
	wait_until(fn () => $refused($refuser, 'TRYAGAIN') > $before, 'the acquirer is told to try again');
});
check($acquirer->hear() > 0, 'an acquirer without a wait gets the lock when the slot has moved');
same(['output' => '', 'status' => 0], $acquirer->end(), 'the acquirer ends');
$redis = $cluster->connect($key);
foreach ([$confirmed, $unconfirmed] as $released) {
	wait_until_free($released->name, $redis, 10.0);
}
$moved = fn (RedisServer $source, RedisServer $target) => same(true, $lock->release(), 'open, and the lock has moved: released');
$cluster->moveSlot($key, after: $moved);
$fences[] = $lock->acquire();
check($fences[1] > $fences[0], 'the fence has moved, too');
$lock->release();

// Nobody waits for the answer that the lock is elsewhere. A process that then waits for another lock sends the release on.
$busy = $client->lock('busy', 60.0);
$busy->acquire();
$worker = new Worker(<<<'PHP'
	$client = new RedisLock\Client($argument[0], prefix());
	$lock = $client->lock($argument[1], 60.0);
	tell($lock->acquire());
	hear();
	tell($lock->release(confirm: false));
	tell(acquire_briefly($client->lock('busy'), 60.0));
	PHP, [$cluster->dsn(), $names[0]]);
$worker->hear();
$cluster->moveSlot($key);
same(true, $worker->ask('release'), 'released where it was');
wait_until(fn () => is_free($names[0], $cluster->connect($key)), 'it is released where it is', 10.0);
same([true, true], [$busy->release(), $worker->hear() > 0], 'the process was still waiting');
same(['output' => '', 'status' => 0], $worker->end(), 'and ends');

// Nobody reads the answers to the releases of a process that ends.
$ends = function (string $how) use ($cluster, $names): Closure {
	$worker = new Worker(<<<'PHP'
		$client = new RedisLock\Client($argument[0], prefix());
		$locks = array_map(fn (string $name) => $client->lock($name, 60.0), $argument[1]);
		tell(count(array_filter(array_map(fn (RedisLock $lock) => $lock->acquire(), $locks))));
		hear();
		PHP, [$cluster->dsn(), $names]);
	same(count($names), $worker->hear(), "$how: the process has its locks");
	return function () use ($worker, $how) {
		$worker->tell('end');
		same(['output' => '', 'status' => 0], $worker->end(), "$how: it ends");
	};
};
$ways = [
	'before a key has moved' => fn (Closure $end) => $cluster->moveSlot($key, before: $end),
	'when all keys have moved' => fn (Closure $end) => $cluster->moveSlot($key, after: $end),
	'when the slot has moved' => fn (Closure $end) => [$cluster->moveSlot($key), $end()],
	'when the slot has moved at once' => fn (Closure $end) => [$cluster->canMoveAtomically() ? $cluster->moveSlotAtomically($key) : $cluster->moveSlot($key), $end()],
];
foreach ($ways as $how => $move) {
	$move($ends($how));
	$redis = $cluster->connect($key);
	$left = fn (): int => array_sum(array_map(fn (string $name) => $redis->must('EXISTS', lock_key($name)), $names));
	try {
		wait_until(fn () => $left() === 0, 'all are free', 5.0);
	} catch (RuntimeException) {
	}
	same(0, $left(), "$how: every lock was given back");
	array_map(fn (string $name) => $client->forceRelease($name), $names);
}
done();
?>
--EXPECT--
24 checks passed
