--TEST--
An acquire with a retry_for of 0 waits for a slot that moves, and passes dead nodes, but not a master that is down
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/process.inc';

$cluster = new Cluster();
$cluster->setNodeTimeout(600000);
$name = $cluster->nameOn($cluster->nodes[0]);
$key = lock_key($name);
$cluster->moveSlot($key, before: function () use ($cluster, $name): void {
	$began = hrtime(true);
	$lock = $cluster->client(timeout: 2.0, retryFor: 0.0)->lock($name);
	throws(RedisLock\ServerException::class, fn () => $lock->acquire(), 'the slot stays open', 'TRYAGAIN');
	check(hrtime(true) - $began > 3.6e9, 'the acquire uses its time limit');
});

// With this timeout, a call that uses its time limit would outlast the test.
$client = new RedisLock\Client($cluster->seededDsn(), prefix(), timeout: 3000.0, retryFor: 0.0);
$lock = $client->lock($name, 3600.0);
check($lock->acquire() > 0, 'the slot has moved');

// A planned failover closes the connections of waiters, although nothing has failed.
// Redis 6.2 before 6.2.8 then leaves the old master paused for 10 seconds, which delays releases that do not wait for
// a reply, such as automatic ones. CLIENT UNPAUSE ends that, once the old master shows role:slave.
$waiter = new Worker(<<<'PHP'
	$lock = (new RedisLock\Client($argument[0], $argument[1], timeout: 3000.0, retryFor: 0.0))->lock($argument[2]);
	tell($lock->acquire(3000.0) > 0 && $lock->release());
	PHP, [$cluster->seededDsn(), prefix(), $name]);
$clients = fn () => $cluster->connect($key)->must('CLIENT', 'LIST');
$blocked = fn () => preg_match('/^id=(\d+) .* flags=b /m', $clients(), $found) ? $found[1] : null;
wait_until($blocked, 'the worker waits');
$cluster->moveSlot($key);
foreach (['first', 'second'] as $time) {
	$cluster->connect($key)->must('CLIENT', 'KILL', 'ID', wait_until($blocked, "it waits before the $time cut"));
}
wait_until($blocked, 'it waits again');
$lock->release();
same(true, $waiter->hear(), 'a waiter outlasts a move and two closed connections');

$master = $cluster->owner($key);
[$survivor, $other] = array_values(array_filter($cluster->nodes, fn (RedisServer $node) => $node !== $master));
$elsewhere = $cluster->nameOn($survivor);
$master->kill();
throws(RedisLock\ConnectionException::class, fn () => $lock->acquire(3000.0), 'its master is down');
$set = $client->locks([$name, "{{$key}}b", "{{$key}}c"]);
throws(RedisLock\ConnectionException::class, fn () => $set->acquire(3000.0), 'the same for a set');

$other->kill();
$found = 0;
// Each DSN has its own record of the nodes, and begins with a random one.
foreach (range(3000, 3019) as $timeout) {
	$dsn = $cluster->seededDsn(query: "timeout=$timeout");
	$new = (new RedisLock\Client($dsn, prefix(), retryFor: 0.0))->lock($elsewhere);
	$found += $new->acquire() > 0 && $new->release();
}
same(20, $found, 'new clients pass two dead nodes');
$survivor->kill();
throws(RedisLock\ConnectionException::class, fn () => $lock->acquire(3000.0), 'all nodes are down');
done();
--EXPECT--
8 checks passed
