--TEST--
A set with renewFor keeps its earlier names while it queues for a later one, on every deployment
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../quorum/quorum.inc';
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/sentinel.inc';

[$server, $cluster, $quorum] = [RedisServer::start(), new Cluster(), Quorum::start(3)];
$watched = new Watched(downAfter: 600_000);
$places = [
	'one server' => $server->dsn(), 'cluster' => $cluster->dsn(), 'Sentinel' => $watched->dsn(),
	'quorum' => $quorum->dsns(),
];
$code = <<<'PHP'
	$set = (new RedisLock\Client($argument, prefix(), 10.0, 10.0))->locks(['a', 'b', 'c', 'd'], 3.0, renewFor: 3.0);
	tell($set->acquire(120.0));
	tell(wait_until(fn () => !$set->isHeld(), 'renewFor still ends'));
	PHP;
$scenes = [];
foreach ($places as $place => $dsn) {
	$client = new RedisLock\Client($dsn, prefix(), 10.0, 10.0);
	$holder = $client->lock('c', 20.0, renewFor: 600.0);
	$holder->acquire(30.0);
	$scenes[$place] = [$client, $holder, new Worker($code, $dsn)];
}
$first = [];
foreach ($scenes as $place => [$client]) {
	wait_until(fn () => $client->inspect('b')['held'], "$place: the set has its earlier names");
	$first[$place] = [$client->inspect('a')['fence'], $client->inspect('b')['fence']];
}
// Longer than a lease, and than renewFor.
$clock = $server->client(prefix())->lock('clock', 5.0);
$clock->acquire();
wait_until(fn () => !$clock->isHeld(), 'the time has passed', every: 0.05);
foreach ($scenes as $place => [$client, $holder, $worker]) {
	same(null, $client->lock('a', 10.0)->acquire(), "$place: nobody takes an earlier name meanwhile");
	same(false, $client->inspect('d')['held'], "$place: the later name stays free");
	$holder->release();
	$fences = $worker->hear();
	same($first[$place], [$fences['a'], $fences['b']], "$place: the set took its earlier names only once");
}
foreach ($scenes as $place => [, , $worker]) {
	same(true, $worker->hear(), "$place: renewFor ends");
}

$client = $server->client(prefix());
$holder = $client->lock('z', 600.0);
$holder->acquire();
$set = $client->locks(['y', 'z'], 60.0, renewFor: 600.0);
same(null, $set->acquire(0.1), 'a wait that runs out');
same(true, wait_until(fn () => !$client->inspect('y')['held'], 'y is free'), 'gives the earlier name back');
done();
--EXPECT--
18 checks passed
