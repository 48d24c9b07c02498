<?php

/* An event loop on plain fibers. integrations/async/tests has the same class on each real loop. */

declare(strict_types=1);

final class TestLoop implements RedisLock\Scheduler
{
	private static array $waits = [];
	private static int $lastPause = 0;

	public static function scheduler(): RedisLock\Scheduler
	{
		return new self();
	}

	/** Returns a closure that cancels the fiber with a RuntimeException. */
	public static function spawn(Closure $work): Closure
	{
		$fiber = new Fiber($work);
		$fiber->start();
		return fn () => $fiber->throw(new RuntimeException('cancelled'));
	}

	public static function pause(float $seconds): void
	{
		(new self())->wait(--self::$lastPause, [], [], $seconds);
	}

	public static function run(Closure $main): void
	{
		self::spawn($main);
		while (self::$waits !== []) {
			$read = array_merge(...array_column(self::$waits, 'read'));
			$micros = max(0, intdiv(min(array_column(self::$waits, 'until')) - hrtime(true), 1000));
			if ($read === []) {
				usleep($micros);
			} else {
				stream_select($read, $none, $none, 0, $micros);
			}
			$now = hrtime(true);
			foreach (self::$waits as $id => $wait) {
				$due = $wait['until'] <= $now || ($wait['read'] && array_intersect($wait['read'], $read));
				if ($due && isset(self::$waits[$id])) {
					$wait['fiber']->resume();
				}
			}
		}
	}

	public function wait(int $id, array $read, array $write, float $seconds): bool
	{
		if (Fiber::getCurrent() === null) {
			return false;
		}
		$until = hrtime(true) + (int) ($seconds * 1e9);
		self::$waits[$id] = ['fiber' => Fiber::getCurrent(), 'read' => $read, 'until' => $until];
		try {
			Fiber::suspend();
		} finally {
			unset(self::$waits[$id]);
		}
		return true;
	}

	public function wake(int $id): void
	{
		self::$waits[$id]['until'] = 0;
	}
}
