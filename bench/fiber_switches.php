<?php

// For bench/fiber_switches.

declare(strict_types=1);

[, $dsn, $holders, $switches] = $_SERVER['argv'];
$client = new RedisLock\Client($dsn, prefix: "$holders:", timeout: 60.0);
$suspendForever = static function (): void {
	while (Fiber::suspend() === null) {
		continue;
	}
};
$fibers = [];
for ($i = 0; $i < (int) $holders; $i++) {
	$lock = $client->lock("job:$i", 3600.0, renewFor: 7200.0);
	$fibers[$i] = new Fiber(static fn () => $lock->synchronized($suspendForever, grace: 0.0));
	$fibers[$i]->start();
}

// The switches go to one holder after the other, so that no single lookup decides the result.
iterator_count((static function () use ($fibers, $switches): Generator {
	for ($i = 0; $i < (int) $switches; $i++) {
		$fibers[$i % count($fibers)]->resume();
	}
	yield;
})());
