<?php

declare(strict_types=1);

namespace RedisLock\Async;

use Closure;
use Fiber;
use LogicException;
use React\EventLoop\Loop;
use React\Promise\Deferred;
use RedisLock\Scheduler;

use function React\Async\await;

/** For ReactPHP. A wait suspends inside React\Async\async(), and blocks outside a fiber. */
final class ReactScheduler implements Scheduler
{
	/** @var array<int, Closure(): void> resumes each suspended wait */
	private array $waits = [];

	public function __construct()
	{
		if (!function_exists('React\Async\async')) {
			throw new LogicException('ReactScheduler needs version 4 of the package react/async');
		}
	}

	public function wait(int $id, array $read, array $write, float $seconds): bool
	{
		// In a plain callback, await() would start the loop a second time.
		if (Fiber::getCurrent() === null) {
			return false;
		}
		$loop = Loop::get();
		$deferred = new Deferred(static fn () => throw new CancelledException('The wait for a lock was cancelled'));
		$resume = static fn () => $deferred->resolve(null);
		$timer = $loop->addTimer($seconds, $resume);
		try {
			$this->waits[$id] = $resume;
			foreach ($read as $stream) {
				$loop->addReadStream($stream, $resume);
			}
			foreach ($write as $stream) {
				$loop->addWriteStream($stream, $resume);
			}
			await($deferred->promise());
		} finally {
			unset($this->waits[$id]);
			$loop->cancelTimer($timer);
			foreach ($read as $stream) {
				$loop->removeReadStream($stream);
			}
			foreach ($write as $stream) {
				$loop->removeWriteStream($stream);
			}
		}
		return true;
	}

	public function wake(int $id): void
	{
		if (isset($this->waits[$id])) {
			Loop::futureTick($this->waits[$id]);
		}
	}
}
