--TEST--
The line keeps the order of readers, writers, permits and sets
--EXTENSIONS--
redislock
--FILE--
<?php

require __DIR__ . '/loop.inc';

$server = RedisServer::start();
on_loop(function () use ($server) {
	$client = patient_client($server->dsn());
	$log = new ArrayObject();
	$queue = fn (string $label, object $lock, string $method = 'synchronized')
		=> new Task(fn () => $lock->$method(fn () => $log->append($label), WAIT));
	$reader = fn (string $label) => $queue($label, $client->lock('rw', LEASE), 'synchronizedRead');
	$served = function (object $holder, array $tasks) use ($log): string {
		$holder->release();
		join_all($tasks);
		return implode(' ', $log->exchangeArray([]));
	};

	$holder = $client->lock('rw', LEASE);
	$holder->acquireRead();
	same('w r', $served($holder, [$queue('w', $client->lock('rw', LEASE)), $reader('r')]), 'no reader passes a writer');

	hold($holder);
	$tasks = [$reader('r1'), $queue('w', $client->lock('rw', LEASE)), $reader('r2')];
	same('r1 r2 w', $served($holder, $tasks), 'waiting readers enter together');

	// Under another address the writer is in no line with the readers, as if it were another process.
	hold($holder);
	$readers = array_map(fn () => $client->lock('rw', LEASE), range(1, 5));
	$tasks = array_map(fn (RedisLock $lock) => new Task(fn () => $lock->acquireRead(WAIT) > 0), $readers);
	$writer = waiter(patient_client("unix:///.$server->socket")->lock('rw', LEASE));
	$holder->release();
	same(array_fill(0, 5, true), join_all($tasks), 'also ahead of a writer that waits in Redis');
	array_map(fn (RedisLock $lock) => $lock->release(), $readers);
	same('served', $writer->join(), 'then that writer');

	$permits = fn (int $limit, int $weight) => $client->semaphore('permits', $limit, ttl: LEASE, weight: $weight);
	$holder = hold($permits(3, 1));
	same('3 1', $served($holder, [$queue('3', $permits(3, 3)), $queue('1', $permits(3, 1))]), 'weights');

	hold($holder);
	$lower = $queue('lower', $permits(1, 1));
	$queue('higher', $permits(3, 1))->join();
	same('higher lower', $served($holder, [$lower]), 'a lower limit holds nobody back');

	// The set comes while the lock is free and the next fiber has not run yet.
	$holder = hold($client->lock('b', LEASE));
	$first = new Task(function () use ($client, $log, $server) {
		hold($client->lock('b', LEASE))->release();
		wait_until_free('b', $server->connect());
		$client->locks(['a', 'b', 'c'], LEASE)->synchronized(fn () => $log->append('set'), WAIT);
	});
	same('lock set', $served($holder, [$first, $queue('lock', $client->lock('b', LEASE))]), 'a set joins the line');

	$holder = hold($client->lock('b', LEASE));
	$tasks = [$queue('0', $client->lock('b', LEASE))];
	$queue('1', patient_client($server->dsn() . '?db=1')->lock('b', LEASE))->join();
	same('1 0', $served($holder, $tasks), 'each database has its own line');
});
done();
--EXPECT--
8 checks passed
