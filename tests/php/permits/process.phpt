--TEST--
Permits and the process: the end, exit, a fatal error, a fork, a signal, and leases that renew themselves
--EXTENSIONS--
redislock
pcntl
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php
require __DIR__ . '/permits.inc';

$queue = new Queue();
$client = $queue->server->client(prefix());
$used = fn (): int => $queue->redis->must('ZCARD', side_key(lock_key('job'), 'holders'));
$take = <<<'PHP'
	[$server, $wants, $renewFor] = $argument;
	$lock = lock_for(new RedisLock\Client($server, prefix()), $wants, $renewFor > 0.0 ? 0.9 : 60.0, $renewFor);
	take($lock, $wants, 0.0) > 0 || exit('not acquired');
	tell('in');
	PHP;

foreach (['read', '2/3'] as $wants) {
	foreach ([
		'its end' => '', 'exit' => 'exit(0);', 'an exception' => 'throw new Exception("as planned");',
		'a fatal error' => FATAL_ERROR,
	] as $what => $end) {
		$worker = new Worker(permits_prelude() . $take . $end, [$queue->server->dsn(), $wants, 0.0]);
		same('in', $worker->hear(), "$wants, $what: in");
		$worker->end(fatally: $end === FATAL_ERROR);
		same(0, $used(), "$wants, $what: given back");
	}

	// A child owns nothing of its parent.
	$worker = new Worker(permits_prelude() . $take . <<<'PHP'
		$pid = pcntl_fork();
		if ($pid === 0) {
			tell([$lock->isHeld(), $lock->release()]);
			exit(0);
		}
		pcntl_waitpid($pid, $status);
		tell([$lock->isHeld(), $lock->release()]);
		PHP, [$queue->server->dsn(), $wants, 0.0]);
	same(['in', [false, false], [true, true]], [$worker->hear(), $worker->hear(), $worker->hear()], "$wants: a fork");
	$worker->end();
	same(0, $used(), "$wants: given back by the parent");

	// The polyfill neither renews nor interrupts.
	if (on_polyfill()) {
		continue;
	}

	// It lasts as long as it is wanted, and a loss is told.
	$worker = new Worker(permits_prelude() . $take . <<<'PHP'
		hear();
		tell([$lock->isHeld(), $lock->release()]);
		try {
			$wants === 'read' && $lock->acquireRead();
			$wants === 'read' || $lock->acquire();
			$lock->guard(function (): void {
				tell('guarded');
				for (;;) {
					usleep(1000);
				}
			}, grace: 0.0);
		} catch (RedisLock\LostException) {
			tell('lost');
		}
		PHP, [$queue->server->dsn(), $wants, 60.0]);
	same('in', $worker->hear(), "$wants: renewFor");
	$exclusive = $client->lock('job');
	same(null, $exclusive->acquire(2.0), "$wants: held for more than two leases");
	same([true, true], $worker->ask('go on'), "$wants: and still ours");
	same('guarded', $worker->hear(), "$wants: guard()");
	$client->forceRelease('job');
	same('lost', $worker->hear(), "$wants: the callback hears that it is lost");
	$worker->end();
}

// A waiter whose signal handler throws leaves the line, and the permit goes to the next one.
$one = $client->semaphore('job', 1, 60.0);
$one->acquire(5.0);
$worker = new Worker(permits_prelude() . <<<'PHP'
	pcntl_async_signals(true);
	pcntl_signal(SIGUSR1, fn () => throw new DomainException());
	$permit = (new RedisLock\Client($argument, prefix()))->semaphore('job', 1, 60.0);
	try {
		$permit->acquire(60.0);
	} catch (DomainException) {
		tell('interrupted');
	}
	tell($permit->acquire(60.0));
	PHP, $queue->server->dsn());
$queue->waitForBlocked(1);
$next = permit_worker($queue, 'next', '1/1');
$queue->waitForBlocked(2);
$worker->signal('USR1');
same('interrupted', $worker->hear(), 'interrupted');
$queue->waitForBlocked(2);
same(true, $one->release(), 'given back');
check($next->hear() > 0, 'the next one has it, as the first one had left the line');
same(true, $next->ask('leave'), 'given back');
check($worker->hear() > 0, 'and then that one');
$worker->end();
same(0, $used(), 'nothing is left');
done();
?>
--EXPECTREGEX--
(37|polyfill: 27) checks passed
