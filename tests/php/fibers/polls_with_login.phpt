--TEST--
Polls on a quorum cannot run a login callable: they leave a node without a connection alone, and do not blame it
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/loop.inc';
require __DIR__ . '/../quorum/quorum.inc';

$quorum = Quorum::start(3);
$quorum->each(null, fn ($node) => $node->must('ACL', 'SETUSER', 'worker', 'on', '>secret', '+@all', '~*'));
on_loop(function () use ($quorum) {
	$plain = $quorum->client(timeout: 20.0);
	$client = new RedisLock\Client($quorum->dsns('worker'), $quorum->prefix, 20.0, 20.0, login: fn () => 'secret');
	$quorum->warmUp($client);
	$holders = array_map(fn (int $i) => hold($plain->lock("name $i", 100.0)), range(0, 29));
	array_map(fn (int $i) => $quorum->waitHeld(3, "name $i"), range(0, 29));
	$tasks = array_map(fn (int $i) => waiter($client->lock("name $i")), range(0, 29));
	$poll = function (int $scripts) use ($quorum): void {
		$quorum->forgetCalls([0]);
		turn_until(fn () => array_sum($quorum->calls(['eval', 'evalsha'], [0])[0]) >= $scripts);
	};
	// By then each waiter has found the crowd, and polls.
	$poll(300);
	same(1, $quorum->look(2)->must('CLIENT', 'KILL', 'USER', 'worker'), 'the node has closed the connection');
	[$accepted, $failures] = [$quorum->accepted([2])[2], RedisLock::stats()['node_failures']];
	$poll(150);
	between(0, 1, $quorum->accepted([2])[2] - $accepted, 'the polls do not connect again and again');
	same($failures, RedisLock::stats()['node_failures'], 'the node has not failed');
	$holders = null;
	same(['served'], array_unique(join_all($tasks)), 'all are served');
});
done();
--EXPECT--
4 checks passed
