<?php

declare(strict_types=1);

use Revolt\EventLoop;

require __DIR__ . '/../vendor/autoload.php';

final class TestLoop
{
	public static function scheduler(): RedisLock\Scheduler
	{
		return new RedisLock\Async\RevoltScheduler();
	}

	public static function spawn(Closure $work): Closure
	{
		Amp\async(function () use ($work, &$suspension) {
			$suspension = EventLoop::getSuspension();
			$work();
		});
		return function () use (&$suspension) {
			$suspension->throw(new RuntimeException('cancelled'));
		};
	}

	public static function pause(float $seconds): void
	{
		Amp\delay($seconds);
	}

	public static function run(Closure $main): void
	{
		Amp\async($main)->await();
	}
}
