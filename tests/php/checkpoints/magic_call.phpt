--TEST--
An interruption on the way into __call() frees the arguments of that call
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php

require __DIR__ . '/lost.inc';

$proxy = new class {
	public function __call(string $name, array $arguments): void
	{
	}
};
$alive = new WeakMap();
$job = function () use ($proxy, $alive) {
	$argument = new stdClass();
	$alive[$argument] = true;
	take_away('job');
	while (true) {
		$proxy->method($argument);
	}
};
$round = fn () => stops(fn () => client()->lock('job', 0.2, renewFor: 600.0)->synchronized($job, 30.0, grace: 0.0));
same(array_fill(0, 30, true), array_map($round, range(1, 30)), 'every job was stopped');
same(0, count($alive), 'no argument outlives its job');
done();
--EXPECT--
2 checks passed
