--TEST--
Kept locks on a quorum, on a cluster and behind sentinels: they live through the loss of a server, and a loss is told
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php
require __DIR__ . '/kept.inc';
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/sentinel.inc';
require __DIR__ . '/../include/timed.inc';

$nodes = [RedisServer::start(), RedisServer::start(), RedisServer::start()];
$watched = new Watched();
$cluster = new Cluster(replicas: 1);
$quorum = new RedisLock\Client(array_map(fn (RedisServer $node) => $node->dsn(), $nodes), prefix());
$quorum->initializeQuorum();
$ways = [
	'quorum' => [$quorum, fn () => $nodes[1], fn () => $nodes[0]->kill()],
	'sentinel' => [$watched->client(), $watched->master(...), fn () => $watched->waitReplaced([$watched->master(), $watched->master()->kill()][0])],
	'cluster' => [$cluster->client(), fn () => $cluster->owner(lock_key('job')), fn () => $cluster->failOver($cluster->owner(lock_key('job')))],
];
foreach ($ways as $way => [$client, $owner, $fail]) {
	$lock = $client->lock('job', 9.0, renewFor: 3600.0);
	$fence = $lock->acquire();
	// Just after a fail-over a node may still say that another one has it.
	$state = fn () => is_int($end = $owner()->connect()->command('EVAL', RespConnection::EXPIRES_AT . 'return expires_at(KEYS[1])', 1, lock_key('job'))) ? $end : 0;
	wait_until(fn () => is_replicated($owner()->connect()), "$way: the replicas have it");
	$fail();
	wait_until(fn () => $state() > 0, "$way: another server has it");
	$before = $state();
	wait_until(fn () => $state() > $before, "$way: renewed by the servers that are left");
	same([true, $fence], [$lock->isHeld(), $lock->fence()], "$way: kept");
	same(null, $client->lock('job')->acquire(), "$way: nobody else gets it");
	throws(RedisLock\LostException::class, fn () => $lock->guard(function () use ($client) {
		$client->forceRelease('job');
		work(20.0);
	}, grace: 0.0), "$way: taken away", 'the lock has been lost, and another process may now hold it');
	unset($lock);
}

// A majority is gone: told before the lease ends, and the servers need not say anything.
$lock = $quorum->lock('job', 4.0, renewFor: 3600.0);
$left = null;
$job = function () use ($nodes, $lock, &$left) {
	$nodes[1]->signal('STOP');
	try {
		work(20.0);
	} finally {
		$left = $lock->remaining();
	}
};
throws(RedisLock\LostException::class, fn () => $lock->synchronized($job, grace: 0.0), 'no majority', 'its lease could not be renewed in time, so the lock must be treated as lost');
lasts(0.0, 0.999, 1.0 - $left, 'told while the lease still lasts');
$nodes[1]->signal('CONT');
done();
?>
--EXPECT--
11 checks passed
