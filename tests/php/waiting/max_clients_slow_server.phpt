--TEST--
A wait on a full server ends with null although the server is slow to close the waiter's connection
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/waiting.inc';

/** Returns what the waiter says, or null if the pauses have missed so that the stranger took the waiter's slot. */
function wait_on_slow_server(bool $blpopEnds): ?array
{
	$queue = new Queue(['maxclients' => '3']);
	$holder = $queue->server->client(prefix())->lock('job', 600.0);
	$holder->acquire();
	$waiter = $queue->waiter('waiter', 0.6, client: ['connectTimeout' => 30.0, 'timeout' => 30.0]);
	wait_until(fn () => $queue->redis->info('clients')['connected_clients'] === '3', 'the server is full');

	// The pauses aim at the race. The last try connects to a stopped server. The server refuses that connection, and is
	// stopped again before the waiter closes its first one.
	usleep(300_000);
	$queue->server->signal('STOP');
	usleep(400_000);
	$waiter->signal('STOP');
	$queue->server->signal('CONT');
	$queue->redis->must('PING');
	if ($blpopEnds) {
		// The waiter must not take this answer for a sign that the server has closed the connection.
		$queue->waitForBlocked(0);
	}
	$queue->server->signal('STOP');
	// With a connection pending, the server accepts new ones before it reads the close.
	$stranger = $queue->server->connect();
	$waiter->signal('CONT');
	usleep(200_000);
	$queue->server->signal('CONT');

	$said = $waiter->hear();
	try {
		return $stranger->command('PING') === 'PONG' ? null : $said;
	} catch (RuntimeException) {
		// The server has closed the connection that it refused.
		return $said;
	}
}

foreach (['BLPOP is pending' => false, 'BLPOP has ended' => true] as $case => $blpopEnds) {
	$said = wait_until(fn () => wait_on_slow_server($blpopEnds), 'the server has refused the stranger');
	same(['fence' => null, 'released' => null], array_diff_key($said, ['waited' => 0]), "$case: it returns null");
}
done();
--EXPECT--
2 checks passed
