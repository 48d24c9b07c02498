--TEST--
Who gets an exception from acquire() or attach() holds nothing, also if a signal arrives together with the grant
--EXTENSIONS--
redislock
pcntl
posix
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

const ROUNDS = 150;
final class Enough extends Exception {}
$client = client();
$lock = $client->lock('job', 600.0);
$holder = new Worker(<<<'PHP'
	$lock = client()->lock('job', 600.0);
	while (hear() === 'hold') {
		tell($lock->acquire(60.0));
		$span = hear();
		// So that the other one waits by then; and the signal comes at any moment around the end of its acquire().
		wait_until(fn () => redis()->info('clients')['blocked_clients'] !== '0', 'somebody waits');
		$lock->release();
		for ($at = hrtime(true) + random_int(0, $span); hrtime(true) < $at;);
		posix_kill($argument, SIGUSR1);
		tell('sent');
	}
	PHP, getmypid());
pcntl_async_signals(true);
pcntl_signal(SIGUSR1, fn () => throw new Enough());
$had = ['fence' => 0, 'exception' => 0];
for ($i = 0; $i < ROUNDS; $i++) {
	$holder->ask('hold') > 0 || check(false, "round $i: the other one holds it");
	$fence = null;
	try {
		// In nanoseconds. It grows until it covers the time that a hand-over takes on this machine.
		$holder->tell($span = $had['fence'] === 0 ? 300_000 * ($i + 1) : $span);
		$fence = $lock->acquire(60.0);
		// The signal may still be on its way. PHP itself leaks a string if a handler throws while a function returns it.
		while (true) {
			usleep(100);
		}
	} catch (Enough) {
		if ($fence === null) {
			$had['exception']++;
			!$lock->isHeld() || check(false, "round $i: it got an exception and holds the lock");
		} else {
			$had['fence']++;
			$lock->isHeld() || check(false, "round $i: it got the fence and does not hold the lock");
			$lock->release();
		}
		$holder->hear();
	}
}
check($had['fence'] > 0 && $had['exception'] > 0, 'both happened', had: $had);
$holder->tell('end');
wait_until_free('job');

// Much later the lock belongs to the caller, also where a loop begins right behind acquire(), and where PHP itself called it.
$ways = [
	'a loop' => function (RedisLock $lock): void {
		$i = 0;
		$lock->acquire(60.0);
		do {
			$i++;
		} while ($i >= 0);
	},
	'an internal function' => function (RedisLock $lock): void {
		array_map([$lock, 'acquire'], [60.0]);
		array_map(function (): void { while (true); }, [1]);
	},
];
foreach ($ways as $what => $work) {
	$late = new Worker(<<<'PHP'
		hear();
		wait_until(fn () => !is_free('job'), 'it holds the lock');
		// Only the loop uses that much CPU time. Elapsed time would not show that acquire() has returned.
		$ticks = fn (): int => (int) explode(' ', strrchr(file_get_contents("/proc/$argument/stat"), ')'))[12];
		$before = $ticks();
		wait_until(fn () => $ticks() >= $before + 5, 'it is in its loop');
		posix_kill($argument, SIGUSR1);
		PHP, getmypid());
	$late->tell('go');
	try {
		$work($lock);
	} catch (Enough) {
	}
	same([true, true], [$lock->isHeld(), $lock->release()], "$what: an exception later on takes nothing away");
	$late->end();
}

// The same for attach(), where the token goes on holding the lock: whoever has it can try again.
$token = 'of a request that has ended';
$client->lock('job', 600.0, false)->acquire(token: $token);
$attached = $client->lock('job', 600.0);
$other = new Worker(<<<'PHP'
	while (hear() === 'signal') {
		for ($at = hrtime(true) + random_int(0, 200_000); hrtime(true) < $at;);
		posix_kill($argument, SIGUSR1);
	}
	PHP, getmypid());
$exceptions = 0;
for ($i = 0; $i < ROUNDS; $i++) {
	$fence = null;
	try {
		$other->tell('signal');
		for (;;) {
			$fence = null;
			$fence = $attached->attach($token);
			$attached->detach();
		}
	} catch (Enough) {
		$exceptions += $fence === null ? 1 : 0;
		$fence !== null || !$attached->isHeld() || check(false, "round $i: it got an exception and holds the lock");
		$attached->isHeld() && $attached->detach();
	}
	$token === redis()->must('GET', lock_key('job')) || check(false, "round $i: the token does not hold the lock any more");
}
check($exceptions > 0, 'it happened', exceptions: $exceptions);
done();
?>
--EXPECT--
4 checks passed
