<?php

declare(strict_types=1);

use Swoole\Coroutine;

require __DIR__ . '/../vendor/autoload.php';

final class TestLoop
{
	public static function scheduler(): RedisLock\Scheduler
	{
		return new RedisLock\Async\SwooleScheduler();
	}

	public static function spawn(Closure $work): Closure
	{
		$id = Coroutine::create($work);
		return fn () => Coroutine::cancel($id);
	}

	public static function pause(float $seconds): void
	{
		Coroutine::sleep(max($seconds, 0.001));
	}

	public static function run(Closure $main): void
	{
		// The tests' own connections and pipes stay blocking, as on the other loops.
		Coroutine::set(['hook_flags' => 0]);
		Coroutine\run($main);
	}
}
