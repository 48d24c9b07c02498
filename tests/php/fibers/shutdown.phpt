--TEST--
Waits suspend in a loop that runs from a shutdown function, as ReactPHP's does by default
--EXTENSIONS--
redislock
--FILE--
<?php

require __DIR__ . '/loop.inc';

$server = RedisServer::start();
register_shutdown_function(on_loop(...), function () use ($server) {
	$client = patient_client($server->dsn());
	$holder = hold($client->lock('job', LEASE));
	$task = waiter($client->lock('job', LEASE));
	same([true, 'served'], [$holder->release(), $task->join()], 'the holder runs during the wait');
	done();
});
--EXPECT--
1 checks passed
