--TEST--
Waiters for more than 128 names poll, so that the loop does not run out of descriptors
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/loop.inc';

$server = RedisServer::start();
on_loop(function () use ($server) {
	$client = patient_client($server->dsn());
	$redis = $server->connect();
	foreach (['first', 'second'] as $round) {
		$make = fn (int $i) => $i % 2 ? $client->lock("$round$i", LEASE) : $client->semaphore("$round$i", 1, LEASE);
		$holders = array_map(fn (int $i) => hold($make($i)), range(1, 150));
		$tasks = array_map(fn (int $i) => waiter($make($i)), range(1, 150));
		turn_until(fn () => blocked_clients($redis) >= 128);
		same(128, blocked_clients($redis), "$round round: connections in BLPOP");
		array_map(fn (object $lock) => $lock->release(), $holders);
		same(array_fill(0, 150, 'served'), join_all($tasks), "$round round: all are served");
	}
});
done();
--EXPECT--
4 checks passed
