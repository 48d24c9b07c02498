<?php

declare(strict_types=1);

use RedisLock\Pdo\StaleFenceException;

$pay = fn (Closure $work) => $fenced->run('account:1', fn () => $fenced->once(['payment', 7], $work));
$before = $balance();
try {
	$pay(function () use ($credit, $locks): void {
		$credit();
		$locks->forceRelease('account:1');
		$locks->advance(10.0);      // a third of the TTL, so that a renewal notices the loss
	});
	$this->fail('The payment was stored without its lock.');
} catch (StaleFenceException) {
	$this->assertSame($before, $balance());
}
