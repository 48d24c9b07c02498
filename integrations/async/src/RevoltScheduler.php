<?php

declare(strict_types=1);

namespace RedisLock\Async;

use LogicException;
use RedisLock\Scheduler;
use Revolt\EventLoop;
use Revolt\EventLoop\Suspension;

/** For AMPHP 3 and everything else on Revolt. Outside a fiber, a wait runs the loop. */
final class RevoltScheduler implements Scheduler
{
	/**
	 * In Revolt, a fiber that ends goes on to run the loop's next callback. So the fibers that end in one turn are
	 * nested, and the stack trace of an exception spans all of them. Thousands of failing calls would take seconds.
	 */
	private const RESUMES_PER_TURN = 64;

	/** @var array<int, Suspension<null>> */
	private array $waits = [];
	/** @var array<int, int> the IDs of the waits that are over, but have to resume in a later turn */
	private array $postponed = [];
	private int $resumes = 0;

	public function __construct()
	{
		if (!class_exists(EventLoop::class)) {
			throw new LogicException('RevoltScheduler needs the package revolt/event-loop');
		}
	}

	public function wait(int $id, array $read, array $write, float $seconds): bool
	{
		$suspension = EventLoop::getSuspension();
		$resume = fn () => $this->resumeOrPostpone($id);
		$callbacks = [];
		try {
			$this->waits[$id] = $suspension;
			$callbacks[] = EventLoop::delay($seconds, $resume);
			foreach ($read as $stream) {
				$callbacks[] = EventLoop::onReadable($stream, $resume);
			}
			foreach ($write as $stream) {
				$callbacks[] = EventLoop::onWritable($stream, $resume);
			}
			$suspension->suspend();
		} finally {
			unset($this->waits[$id], $this->postponed[$id]);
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
			EventLoop::defer(fn () => $this->resumeOrPostpone($id));
		}
	}

	private function resumeOrPostpone(int $id): void
	{
		if (!isset($this->waits[$id])) {
			return;
		}
		if ($this->resumes++ < self::RESUMES_PER_TURN) {
			$this->resume($id);
			return;
		}
		if ($this->postponed === []) {
			EventLoop::defer($this->resumePostponed(...));
		}
		$this->postponed[$id] = $id;
	}

	private function resumePostponed(): void
	{
		foreach (array_slice($this->postponed, 0, self::RESUMES_PER_TURN) as $id) {
			unset($this->postponed[$id]);
			// One callback each, so that a fiber can still cancel the next one.
			EventLoop::defer(fn () => $this->resume($id));
		}
		if ($this->postponed === []) {
			$this->resumes = 0;
		} else {
			EventLoop::defer($this->resumePostponed(...));
		}
	}

	private function resume(int $id): void
	{
		$suspension = $this->waits[$id] ?? null;
		unset($this->waits[$id]);
		$suspension?->resume();
	}
}
