--TEST--
A set takes a quorum in batches, agrees on each fence, and leaves nothing behind when it fails
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/quorum.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$quorum = Quorum::start(3);
$proxies = array_map(FaultProxy::before(...), $quorum->nodes);
$client = new RedisLock\Client(array_map(fn ($proxy) => $proxy->dsn(), $proxies), $quorum->prefix, 30.0, 30.0);
$quorum->warmUp($client);
$names = array_map(fn (int $i) => "n$i", range(10, 39));
$stored = fn (array $fences) => array_filter(
	$fences,
	fn (int $fence, string $name) => count(array_keys($quorum->fences($name), (string) $fence)) >= 2,
	ARRAY_FILTER_USE_BOTH,
);
$nothingLeft = function (string $what) use ($quorum, $names): void {
	check(wait_until(fn () => array_sum(array_map($quorum->held(...), $names)) === 0, $what), $what);
};

// All but the first name are asked for before any of them is answered.
foreach ($proxies as $proxy) {
	$proxy->onReply('*', 'hold', contains: $quorum->prefix . 'n12', skip: 1);
}
$worker = new Worker(<<<'PHP'
	[$dsns, $prefix, $names] = $argument;
	$client = new RedisLock\Client($dsns, $prefix, 30.0, 30.0);
	$set = $client->locks($names, 50.0, label: 'all');
	tell($set->acquire());
	hear();
	tell($set->release());
	PHP, [array_map(fn ($proxy) => $proxy->dsn(), $proxies), $quorum->prefix, $names]);
check(wait_until(fn () => $quorum->held('n39') >= 2, 'the last name is granted'), 'one batch');
foreach ($proxies as $proxy) {
	$proxy->clear();
	$proxy->release();
}
$first = $worker->hear();
same([$names, $first], [array_keys($first), $stored($first)], 'a majority stores each fence');
same('all', $client->inspect('n20', true)['details']['label'], 'and the details');
same(true, $worker->ask('release'), 'the set is released');
$nothingLeft('after the release');

// Every node has another last fence, ahead of our clock.
$ahead = max($first) + 20_000_000;
foreach ($quorum->all() as $node) {
	foreach (['n10', 'n20', 'n39'] as $name) {
		$quorum->look($node)->must('SET', side_key($quorum->prefix . $name, 'fence'), $ahead + 1000 * $node);
	}
}
$set = $client->locks($names, 50.0, label: 'raised');
$second = $set->acquire();
same($second, $stored($second), 'nodes that differ agree on a fence');
check(min($second['n10'], $second['n20'], $second['n39']) > $ahead + 1000, 'above that of a majority', it: $second);
same([], array_filter($names, fn ($name) => $second[$name] <= $first[$name]), 'every fence has risen');
same('raised', $client->inspect('n20', true)['details']['label'], 'the details follow the fence');
same(true, $set->renew() && $set->release(), 'it is renewed and released');
$nothingLeft('after the raise');

$holder = $client->lock('n25', 50.0);
$holder->acquire();
$quorum->waitHeld(3, 'n25');
same(null, $set->acquire(), 'a held name refuses the set');
same($second['n26'], $client->inspect('n26')['fence'], 'which took no later name');
$holder->release();
$nothingLeft('after a refusal');

// What a dead worker has left on one node is no holder.
$quorum->look(0)->must('SET', $quorum->prefix . 'n10', 'dead', 'PX', 600000);
$quorum->look(1)->must('SET', $quorum->prefix . 'n30', 'dead', 'PX', 600000);
same($names, array_keys($set->acquire() ?? []), 'a minority refuses nobody');
$set->release();
$quorum->look(0)->must('DEL', $quorum->prefix . 'n10');
$quorum->look(1)->must('DEL', $quorum->prefix . 'n30');

$quorum->kill(2);
$third = $set->acquire();
same([], array_filter($names, fn ($name) => $third[$name] <= $second[$name]), 'with a node down, fences rise');
same(true, $set->release(), 'and it is released');

// Each round fits into the lease, and both together do not.
// The first leaves room for a pause, because a first grant that is too late is asked for again.
foreach ($proxies as $proxy) {
	$proxy->onReply('*', 'delay', times: 1, contains: $quorum->prefix . 'slow a', ms: 1000);
	$proxy->onReply('*', 'delay', times: 1, skip: 1, contains: $quorum->prefix . 'slow b', ms: 3000);
}
$slow = $client->locks(['slow a', 'slow b', 'slow c'], 3.5);
throws(RedisLock\LostException::class, $slow->acquire(...), 'a lease that is too short is no contention', 'lease');
done();
--EXPECT--
18 checks passed
