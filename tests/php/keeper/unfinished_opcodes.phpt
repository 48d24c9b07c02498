--TEST--
An interruption before an interpolated string, or at the end of an @, leaves memory and error_reporting() intact
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php
require __DIR__ . '/kept.inc';

// Nearly all the time goes to usleep(), so the interruption arrives just before the opcode that follows it.
$loops = [
	'string' => function (string $text) {
		for ($i = 0;; $i++) {
			usleep(5000);
			$GLOBALS['line'] = "{$text}, round {$i}";
			if ($i === 0) {
				take_away('job');
			}
		}
	},
	'silence' => function () {
		take_away('job');
		while (true) {
			@usleep(5000);
		}
	},
];
$dump = function (string $text) {
	ob_start();
	debug_zval_dump($text);
	return ob_get_clean();
};
$text = bin2hex(random_bytes(8));
foreach ($loops as $name => $loop) {
	// The closure has a reference to the text, so it must exist before the first count.
	$job = fn () => $loop($text);
	$before = [$dump($text), error_reporting()];
	$lock = client()->lock('job', 2.0, renewFor: 3600.0);
	throws(RedisLock\LostException::class, fn () => $lock->synchronized($job, grace: 0.0), "$name: interrupted");
	same($before, [$dump($text), error_reporting()], "$name: the reference count and the error level are as before");
}
done();
--EXPECT--
4 checks passed
