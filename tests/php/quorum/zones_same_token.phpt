--TEST--
Quorum: of callers in different zones that start together with the same token, exactly one gets the lock
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/zones.inc';

// Each caller gets the node of its own zone, and the two others refuse it with the same token.
$quorum = Quorum::start(3);
$zones = new Zones($quorum, 80);
$code = <<<'PHP'
	$client = new RedisLock\Client($argument, prefix(), connectTimeout: 10.0, timeout: 10.0);
	$client->inspect('connect');
	ready();
	while (true) {
		tell($client->lock(hear(), 100.0, autoRelease: false)->acquire(token: 'nightly') === null ? 0 : 1);
	}
	PHP;
$workers = array_map(fn (int $zone) => new Worker($code, $zones->dsns($zone)), $quorum->all());
start_together($workers);
foreach (['first', 'second', 'third'] as $name) {
	array_map(fn (Worker $worker) => $worker->tell($name), $workers);
	same(1, array_sum(array_map(fn (Worker $worker) => $worker->hear(), $workers)), "$name race: one winner");
}
array_map(fn (Worker $worker) => $worker->end(), $workers);

$client = $quorum->client(timeout: 10.0);
$holder = $client->lock('held', 100.0);
$holder->acquire(token: 'nightly');
$quorum->waitHeld(3, 'held');
$quorum->settle();
$quorum->forgetCalls();
same(null, $client->lock('held')->acquire(token: 'nightly'), 'a holder with that token is contention');
$quorum->settle();
// A node that answers after the majority also gets the undo.
$calls = array_sum(array_map(array_sum(...), $quorum->calls(['eval', 'evalsha'])));
check($calls <= 4, 'and is refused in one try', calls: $calls);
done();
--EXPECT--
5 checks passed
