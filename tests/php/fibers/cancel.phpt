--TEST--
A wait that is cancelled or runs out leaves nothing locked, and the line moves on
--EXTENSIONS--
redislock
--FILE--
<?php

require __DIR__ . '/loop.inc';

$server = RedisServer::start();
on_loop(function () use ($server) {
	$client = patient_client($server->dsn());
	$redis = $server->connect();
	$kinds = [
		'lock' => fn () => $client->lock('job', LEASE),
		'reader' => fn () => $client->lock('job', LEASE),
		'permit' => fn () => $client->semaphore('job', 1, ttl: LEASE),
		'set' => fn () => $client->locks(['a', 'job', 'z'], LEASE),
	];
	$cases = ['the first' => [0, false], 'one in the middle' => [1, false], 'the first, at its turn' => [0, true]];
	foreach ($kinds as $kind => $make) {
		foreach ($cases as $case => [$victim, $released]) {
			$holder = hold($client->lock('job', LEASE));
			// The objects outlive their fibers, so no automatic release can hide a lock that was kept.
			$locks = [$make(), $make(), $make()];
			$method = $kind === 'reader' ? 'synchronizedRead' : 'synchronized';
			$tasks = array_map(fn (object $lock) => waiter($lock, $method), $locks);
			[$cancelled] = array_splice($tasks, $victim, 1);
			if ($released) {
				$holder->release();
			}
			($cancelled->cancel)();
			throws(RuntimeException::class, $cancelled->join(...), "$kind, $case", 'cancelled');
			$holder->release();
			same(['served', 'served'], join_all($tasks), "$kind, $case: the others");
			turn_until(fn () => blocked_clients($redis) === 0);
			check(hold($kinds['set']())->release(), "$kind, $case: everything is free");
		}
	}

	$holder = hold($client->lock('job', LEASE));
	$brief = fn () => new Task(fn () => $client->lock('job', LEASE)->acquire(0.05));
	$tasks = [$brief(), waiter($client->lock('job', LEASE)), $brief()];
	join_all([$tasks[0], $tasks[2]]);
	$holder->release();
	same([null, 'served', null], join_all($tasks), 'waits run out at the head of the line and behind it');
});
done();
--EXPECT--
37 checks passed
