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
		EventLoop::queue(function () use ($work, &$suspension) {
			$suspension = EventLoop::getSuspension();
			$work();
		});
		return function () use (&$suspension) {
			$suspension->throw(new RuntimeException('cancelled'));
		};
	}

	public static function pause(float $seconds): void
	{
		$suspension = EventLoop::getSuspension();
		EventLoop::delay($seconds, fn () => $suspension->resume());
		$suspension->suspend();
	}

	public static function run(Closure $main): void
	{
		EventLoop::queue($main);
		EventLoop::run();
	}
}
