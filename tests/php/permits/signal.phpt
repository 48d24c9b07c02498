--TEST--
Several names: who gets an exception from acquire() holds none of the locks, also if a signal arrives together with the grant
--EXTENSIONS--
redislock
pcntl
posix
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/permits.inc';

const ROUNDS = 300;
final class Enough extends Exception {}
$locks = client(timeout: 30.0)->locks(['a', 'b'], 600.0);
$other = new Worker(<<<'PHP'
	while (hear() === 'signal') {
		for ($at = hrtime(true) + random_int(0, 300_000); hrtime(true) < $at;);
		posix_kill($argument, SIGUSR1);
	}
	PHP, getmypid());
pcntl_async_signals(true);
// In odd rounds a second signal throws, which arrives while PHP handles the first.
pcntl_signal(SIGUSR1, fn () => $GLOBALS['i'] % 2 ? posix_kill(getmypid(), SIGUSR2) : throw new Enough());
pcntl_signal(SIGUSR2, fn () => throw new Enough());
$exceptions = 0;
for ($i = 0; $i < ROUNDS; $i++) {
	$got = false;
	try {
		$other->tell('signal');
		for (;;) {
			$got = false;
			$got = $locks->acquire();
			$locks->release();
		}
	} catch (Enough) {
		$exceptions += $got ? 0 : 1;
		$got || !$locks->isHeld() || check(false, "round $i: it got an exception and holds the locks");
		$locks->release();
	}
}
check($exceptions > 0, 'it happened', exceptions: $exceptions);
$other->tell('end');
array_map(wait_until_free(...), ['a', 'b']);
done();
?>
--EXPECT--
1 checks passed
