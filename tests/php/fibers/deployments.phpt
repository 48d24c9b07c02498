--TEST--
The loop keeps turning while any kind of lock waits on any deployment
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--INI--
error_log=/dev/null
--FILE--
<?php

require __DIR__ . '/loop.inc';
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/sentinel.inc';

$cluster = new Cluster(0, ['cluster-node-timeout' => '60000']);
$watched = new Watched(downAfter: 600_000);
$nodes = array_map(fn () => RedisServer::start(), range(1, 3));
$polled = RedisServer::start();
$polled->connect()->must('ACL', 'SETUSER', 'default', '-blpop');
$clients = array_map(patient_client(...), [
	'server' => shared_dsn(),
	'without BLPOP' => $polled->dsn(),
	'cluster' => $cluster->dsn(),
	'sentinel' => $watched->dsn(),
	'replicas' => $watched->dsn() . '&replicas=1',
	'quorum' => array_map(fn (RedisServer $node) => $node->dsn(), $nodes),
]);
$clients['quorum']->initializeQuorum();

on_loop(function () use ($clients, $cluster) {
	foreach ($clients as $deployment => $client) {
		$lease = $deployment === 'quorum' ? 60.0 : LEASE;
		$kinds = [
			'lock' => fn () => $client->lock('lock', $lease),
			'set' => fn () => $client->locks(['a', 'set', 'z'], $lease),
			'renewed' => fn () => $client->lock('renewed', $lease, renewFor: 2 * LEASE),
		] + ($deployment === 'quorum' ? [] : [
			'reader' => fn () => $client->lock('reader', $lease),
			'permit' => fn () => $client->semaphore('permit', 2, ttl: $lease),
		]);
		foreach ($kinds as $kind => $make) {
			$holder = hold($client->lock($kind, $lease));
			$method = $kind === 'reader' ? 'synchronizedRead' : 'synchronized';
			$order = new ArrayObject();
			$start = fn (int $i) => new Task(fn () => $make()->$method(fn () => $order->append($i), WAIT));
			$tasks = array_map($start, [1, 2, 3]);
			TestLoop::pause(0.01);
			same([0, true], [count($order), $holder->release()], "$deployment, $kind: the holder runs meanwhile");
			join_all($tasks);
			same([1, 2, 3], (array) $order, "$deployment, $kind: the order");
		}
	}

	$holder = hold($clients['cluster']->lock('moved', LEASE));
	$tasks = [waiter($clients['cluster']->lock('moved', LEASE)), waiter($clients['cluster']->lock('moved', LEASE))];
	$cluster->moveSlot(lock_key('moved'));
	$holder->release();
	same(['served', 'served'], join_all($tasks), 'the line follows its slot');
});
done();
--EXPECT--
57 checks passed
