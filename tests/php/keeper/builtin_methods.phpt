--TEST--
An interruption loses no result of a built-in method that PHP itself has called
--DESCRIPTION--
PHP handles an interrupt after such a method has returned. Its caller expects a result or an exception, but never both.
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php
require __DIR__ . '/kept.inc';

const SIZE = 4_000_000;

// Nearly all the time goes to key(), which copies the prefix. So the interrupt arrives there.
$tree = new RecursiveTreeIterator(new RecursiveArrayIterator([1]), RecursiveTreeIterator::BYPASS_CURRENT);
$tree->setPrefixPart(RecursiveTreeIterator::PREFIX_LEFT, $text = str_repeat('x', SIZE));
$loops = [
	'foreach' => function () use ($tree) {
		foreach ($tree as $key => $value) {
		}
	},
	'a built-in function' => fn () => iterator_to_array($tree),
	'a built-in callback' => fn () => array_filter([$text], 'strrev'),
	// Far more checks for an interrupt than the guard retries at one place.
	'many built-in callbacks' => fn () => array_map('usleep', array_fill(0, 200, 100)),
];
foreach ($loops as $name => $loop) {
	$before = memory_get_usage();
	for ($interrupted = 0; $interrupted < 10;) {
		$lock = client()->lock('job', 0.1, renewFor: 3600.0);
		try {
			$lock->synchronized(function () use ($loop) {
				for (take_away('job');; $loop());
			}, 30.0, grace: 0.0);
		} catch (RedisLock\LostException) {
			$interrupted += (int) $lock->wasInterrupted();
		}
	}
	same(0, intdiv(memory_get_usage() - $before, SIZE), "$name: results that leaked");
}
done();
--EXPECT--
4 checks passed
