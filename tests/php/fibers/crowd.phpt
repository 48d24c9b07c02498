--TEST--
1,000 fibers on one name are served in order over two connections, and another process gets its turn
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/loop.inc';

$server = RedisServer::start();
$outsider = new Worker('
	hear();
	$client = new RedisLock\Client($argument, prefix(), connectTimeout: 200.0, timeout: 200.0);
	tell($client->lock("job", 900.0)->synchronized(fn (int $fence) => $fence, 200.0));
', $server->dsn());

on_loop(function () use ($server, $outsider) {
	$client = patient_client($server->dsn());
	$redis = $server->connect();
	$holder = hold($client->lock('job', LEASE));
	$inside = $most = $connections = 0;
	$fences = $tasks = [];
	$work = function (int $number, int $fence) use (&$inside, &$most, &$fences, &$connections, $redis, $outsider) {
		$most = max($most, ++$inside);
		$fences[$number] = $fence;
		TestLoop::pause(0.0);
		if ($number === 500) {
			// The next fiber and the other process are all that Redis has in its queue.
			turn_until(fn () => blocked_clients($redis) === 1);
			$connections = $redis->info('clients')['connected_clients'] - 1;
			$outsider->tell('go');
			turn_until(fn () => blocked_clients($redis) === 2);
		}
		// Leave time for a process that has stalled and missed its turn.
		if ($number > 500 && !$outsider->hasSpoken()) {
			TestLoop::pause(0.1);
		}
		$inside--;
	};
	foreach (range(0, 999) as $i) {
		$tasks[] = new Task(fn () => $client->lock('job', LEASE)->synchronized(fn ($f) => $work($i, $f), WAIT));
	}
	$holder->release();
	join_all($tasks);

	same(range(0, 999), array_keys($fences), 'all were served in order');
	same(1, $most, 'fibers inside at once');
	between(1, 2, $connections, 'connections');
	// A stall can cost a turn, and with it a connection.
	between(3, 50, (int) $redis->info('stats')['total_connections_received'], 'a hand-over does not reconnect');
	between($fences[500], $fences[800], $outsider->hear(), 'the other process does not wait for the whole line');
});
done();
--EXPECT--
5 checks passed
