<?php

declare(strict_types=1);

namespace RedisLock\Async;

use Closure;
use LogicException;
use RedisLock\Scheduler;
use Revolt\EventLoop;

/** For AMPHP 3 and everything else on Revolt. Outside a fiber, a wait runs the loop. */
final class RevoltScheduler implements Scheduler
{
	/** @var array<int, Closure(): void> resumes each suspended wait */
	private array $waits = [];

	public function __construct()
	{
		if (!class_exists(EventLoop::class)) {
			throw new LogicException('RevoltScheduler needs the package revolt/event-loop');
		}
	}

	public function wait(int $id, array $read, array $write, float $seconds): bool
	{
		$suspension = EventLoop::getSuspension();
		$resume = function () use ($id, $suspension): void {
			if (isset($this->waits[$id])) {
				unset($this->waits[$id]);
				$suspension->resume();
			}
		};
		$callbacks = [];
		try {
			$this->waits[$id] = $resume;
			$callbacks[] = EventLoop::delay($seconds, $resume);
			foreach ($read as $stream) {
				$callbacks[] = EventLoop::onReadable($stream, $resume);
			}
			foreach ($write as $stream) {
				$callbacks[] = EventLoop::onWritable($stream, $resume);
			}
			$suspension->suspend();
		} finally {
			unset($this->waits[$id]);
			foreach ($callbacks as $callback) {
				EventLoop::cancel($callback);
			}
		}
		return true;
	}

	public function wake(int $id): void
	{
		// Resuming at once would serve the whole line before any timer or stream.
		if (isset($this->waits[$id])) {
			EventLoop::defer($this->waits[$id]);
		}
	}
}
