--TEST--
A waiter leaves by an exception, and the server hears of it in the same turn in which it has woken it
--EXTENSIONS--
redislock
pcntl
posix
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/waiting.inc';
require __DIR__ . '/../include/timed.inc';

const ROUNDS = 30;
$queue = new Queue();
$client = $queue->server->client(prefix());
$leaver = new Worker(<<<'PHP'
	$lock = (new RedisLock\Client($argument, prefix()))->lock('job', 60.0);
	pcntl_async_signals(true);
	pcntl_signal(SIGUSR1, function () use (&$fence, &$signalled) {
		$signalled = hrtime(true);
		$fence === null && throw new Exception('enough');
	});
	while (hear() === 'wait') {
		$fence = $signalled = null;
		try {
			$fence = $lock->acquire(60.0);
			$lock->release();
			// The signal is late, and must not hit the next round.
			wait_until(fn () => $GLOBALS['signalled'], 'the signal has arrived');
			tell(['acquired', 0]);
		} catch (Exception $exception) {
			tell([$exception->getMessage(), hrtime(true) - $signalled]);
		}
	}
	tell($lock->isHeld());
	PHP, $queue->server->dsn());
$other = new Worker(<<<'PHP'
	$lock = (new RedisLock\Client($argument, prefix()))->lock('job', 60.0);
	while (hear() === 'wait') {
		$fence = $lock->acquire(60.0);
		tell([$fence, hrtime(true)]);
		$lock->release();
		tell('released');
	}
	PHP, $queue->server->dsn());
$admin = $queue->server->connect();
$late = 0;
$left = 0;
for ($i = 0; $i < ROUNDS; $i++) {
	$holder = $client->lock('job', 60.0);
	$fence = $holder->acquire(10.0);
	$leaver->tell('wait');
	$queue->waitForBlocked(1);
	$other->tell('wait');
	$queue->waitForBlocked(2);
	// While the server sleeps, the release and whatever the waiter has to say come together.
	$admin->send('DEBUG', 'SLEEP', '0.005');
	$holder = null;
	$begin = hrtime(true);
	posix_kill($leaver->pid, SIGUSR1);
	if ($admin->read() !== 'OK') {
		throw new RuntimeException('the server has not slept');
	}
	[$outcome, $leaving] = $leaver->hear();
	$left += $outcome === 'enough' ? 1 : 0;
	[$got, $at] = $other->hear();
	$got > $fence || check(false, "round $i: the other one has it", got: $got);
	// A reservation that nobody comes for stands for half a second. That is no fault if the waiter has waited its 20 ms
	// for the server in vain.
	$late += $at - $begin > 450_000_000 && $leaving < 20_000_000 ? 1 : 0;
	same('released', $other->hear(), "round $i: and gives it back");
}
check($left > ROUNDS / 2, 'it left by the exception', left: $left);
// Without the server's confirmation a third of them did. On a machine that is busy one or the other may not come within
// the time that a waiter takes to leave.
lasts(0, 3, $late, 'the one behind it did not have to wait for the end of a reservation');
$leaver->tell('end');
same(false, $leaver->hear(), 'it holds nothing');
$other->tell('end');
same(['output' => '', 'status' => 0], $leaver->end(), 'it ended well');
same(['output' => '', 'status' => 0], $other->end(), 'the other one, too');
wait_until_free('job', $queue->redis);
done();
?>
--EXPECT--
35 checks passed
