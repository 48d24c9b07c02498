--TEST--
Fibers that hold a lock briefly hand it over without queueing in Redis, and another process still gets its turns
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/loop.inc';

$server = RedisServer::start();
$outsider = new Worker('
	hear();
	$lock = (new RedisLock\Client($argument, prefix(), connectTimeout: 200.0, timeout: 200.0))->lock("job", 900.0);
	tell(count(array_map(fn () => $lock->synchronized(fn () => true, 200.0), range(1, 20))));
', $server->dsn());

on_loop(function () use ($server, $outsider) {
	$client = patient_client($server->dsn());
	$turns = $inside = $most = 0;
	$work = function () use (&$turns, &$inside, &$most) {
		$turns++;
		$most = max($most, ++$inside);
		TestLoop::pause(0.0);
		TestLoop::pause(0.0);
		$inside--;
	};
	$take_turns = function (Closure $is_enough) use ($client, $work, &$turns) {
		while (!$is_enough($turns)) {
			$client->lock('job', LEASE)->synchronized($work, WAIT);
		}
	};
	$start = fn (Closure $is_enough) => array_map(fn () => new Task(fn () => $take_turns($is_enough)), range(1, 5));

	join_all($start(fn (int $turns) => $turns >= 500));
	between(0, 490, $server->connect()->calls()['blpop'] ?? 0, 'not every hand-over needs a BLPOP');

	$outsider->tell('go');
	join_all($start(fn () => $outsider->hasSpoken()));
	same(20, $outsider->hear(), 'turns of the other process');
	same(1, $most, 'fibers inside at once');
});
done();
--EXPECT--
3 checks passed
