<?php

declare(strict_types=1);

use React\EventLoop\Loop;

require __DIR__ . '/../vendor/autoload.php';
// Compiling this class of react/async 4.0 raises a deprecation since PHP 8.4, which would end up in each test's output.
@class_exists(React\Async\FiberFactory::class);

final class TestLoop
{
	public static function scheduler(): RedisLock\Scheduler
	{
		return new RedisLock\Async\ReactScheduler();
	}

	public static function spawn(Closure $work): Closure
	{
		return React\Async\async($work)()->cancel(...);
	}

	public static function pause(float $seconds): void
	{
		React\Async\await(new React\Promise\Promise(fn (callable $resolve) => Loop::addTimer($seconds, $resolve)));
	}

	public static function run(Closure $main): void
	{
		Loop::futureTick(React\Async\async($main));
		Loop::run();
	}
}
