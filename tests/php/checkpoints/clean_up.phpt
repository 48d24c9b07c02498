--TEST--
checkpoint() lets clean-up pass, and stops a job again that swallows the exception
--EXTENSIONS--
redislock
pcntl
posix
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

use RedisLock\LostException;

require __DIR__ . '/lost.inc';

function in_destructor(Closure $work): void
{
	new class ($work) {
		public function __construct(private Closure $work)
		{
		}

		public function __destruct()
		{
			($this->work)();
		}
	};
}

$job = function (int $fence, RedisLock $lock) use (&$log) {
	$try = function (string $where) use ($lock, &$log) {
		$log[$where] = [stops($lock->checkpoint(...)), stops(fn () => $lock->checkpoint(inDestructor: true))];
	};
	lose_job($lock);
	try {
		$try('job');
	} finally {
		$try('finally');
	}
	in_destructor(fn () => $try('destructor'));
	spl_autoload_register($try);
	class_exists('autoloader');
	spl_autoload_unregister($try);
	$try('job again');
};
$expected = [
	'job' => [true, true],
	'finally' => [false, false],
	'destructor' => [false, true],
	'autoloader' => [false, false],
	'job again' => [true, true],
];
$run = fn () => throws(LostException::class, fn () => hold()->guard($job, INF), 'guard() reports the loss too');
$run();
same($expected, $log, 'where it throws');
$log = [];
in_destructor($run);
same($expected, $log, 'the same if a destructor runs the whole job');

$signalled = function (int $fence, RedisLock $lock) {
	lose_job($lock);
	pcntl_signal(SIGUSR1, fn () => same(false, stops(fn () => $lock->checkpoint(true)), 'a signal handler'));
	posix_kill(posix_getpid(), SIGUSR1);
	pcntl_signal_dispatch();
};
stops(fn () => hold()->guard($signalled, INF));
done();
--EXPECT--
5 checks passed
