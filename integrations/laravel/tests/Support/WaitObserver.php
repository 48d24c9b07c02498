<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Support;

use Closure;
use RedisLock;
use RedisLock\Scheduler;

/**
 * Notices when this process begins a full wait for a lock, as opposed to the 20 ms that precede snoozing. It goes by
 * the argument of acquire(), so the speed of the machine does not matter.
 */
final class WaitObserver implements Scheduler
{
	private bool $hasWaited = false;

	private function __construct(private readonly ?Closure $onWait, private readonly bool $everyWait)
	{
	}

	/**
	 * @param Closure|null $onWait runs during the first full wait, for example to release the lock
	 * @param bool $everyWait whether $onWait runs during the later full waits too
	 * @return bool whether the work began a full wait
	 */
	public static function watch(Closure $work, ?Closure $onWait = null, bool $everyWait = false): bool
	{
		RedisLock::setScheduler($observer = new self($onWait, $everyWait));
		try {
			$work();
		} finally {
			RedisLock::setScheduler(null);
		}
		return $observer->hasWaited;
	}

	public function wait(int $id, array $read, array $write, float $seconds): bool
	{
		$call = debug_backtrace(0, 2)[1];
		$isWatching = $this->everyWait || !$this->hasWaited;
		if ($isWatching && $call['function'] === 'acquire' && ($call['args'][0] ?? 0) >= 1) {
			$this->hasWaited = true;
			$this->onWait?->__invoke();
		}
		return false;
	}

	public function wake(int $id): void
	{
	}
}
