<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use RedisLock\Common\Support\Holder;
use RedisLock\FailureException;
use RedisLock\LockProvider;
use RedisLock\Symfony\Config\Timeouts;
use RedisLock\Symfony\Locks\LockName;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Requirements\Requirement;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Scheduler\Messenger\ScheduledStamp;

/**
 * Tells a Scheduler message that waits for its lock whether another server has done the same run in the meantime.
 *
 * Each run ends by acquiring and releasing a marker, which raises the marker's fencing token. A killed worker does not
 * raise the token, so a waiting server still does the run. A loss of Redis's data cannot make a waiting server skip the
 * run either.
 *
 * A waiting run is skipped once another server has handled a message with the same schedule, class and lock name. With
 * minHold, a run is also skipped if its lock is held through LockFactory, whose holder may be doing the same work.
 *
 * @internal
 */
final class ScheduledRun
{
	private readonly int $markAtStart;

	private function __construct(
		private readonly LockProvider $client,
		private readonly Requirement $required,
		private readonly string $class,
		private readonly string $marker,
	) {
		$this->markAtStart = $this->mark();
	}

	public static function isScheduled(Envelope $envelope): bool
	{
		return isset($envelope->all()[ScheduledStamp::class]);
	}

	/** Reads the marker's fencing token. Call this method before the first attempt to acquire the lock. */
	public static function begin(LockProvider $client, Requirement $required, Envelope $envelope): self
	{
		$schedule = $envelope->last(ScheduledStamp::class)?->messageContext->name;
		$class = get_debug_type($envelope->getMessage());
		// Leave out the task's ID and time, because a callback trigger or jitter makes them differ between servers.
		$task = hash('xxh128', serialize([$schedule, $class, ...$required->names]));
		return new self($client, $required, $class, "redislock:scheduled:$task");
	}

	/** @throws LockHeldElsewhereException */
	public function skipIfDone(): void
	{
		if ($this->mark() > $this->markAtStart || $this->meetsMinimumHold()) {
			$why = 'this run is skipped, or it would be repeated';
			throw LockHeldElsewhereException::withName($this->required->name, $why);
		}
	}

	/**
	 * Marks the run as done. Call it before the lock is released. Call it after a failed run too, because the Scheduler
	 * never retries a run.
	 */
	public function end(): void
	{
		try {
			$marker = $this->client->lock($this->marker, 1.0);
			$marker->acquire();
			$marker->release();
		} catch (FailureException) {
			// Ignore the failure, so that the handler's outcome stands. At worst, a waiting server repeats the run.
		}
	}

	private function mark(): int
	{
		return $this->inspect($this->marker)['fence'] ?? 0;
	}

	/**
	 * Whether another server finished this run before the message was due, and its minimum hold still keeps the locks.
	 * A holder without a label counts too, because it may be doing the same run.
	 */
	private function meetsMinimumHold(): bool
	{
		// Require the minimum hold on every lock of the list, because a different task may hold just some of these
		// locks.
		$names = $this->required->names;
		return $this->required->minHold > 0.0 && array_filter($names, $this->isLeftByRun(...)) === $names;
	}

	private function isLeftByRun(string $name): bool
	{
		$lock = $this->inspect(LockName::fit($name));
		$holder = Holder::of($lock);
		$class = explode(' ', $holder->label ?? '')[0];
		return $lock['held'] && ($class === '' || ($class === $this->class && $holder?->isFinished));
	}

	/** @return array<string, mixed> */
	private function inspect(string $name): array
	{
		return Timeouts::retry($this->client)->call(fn (): array => $this->client->inspect($name, details: true));
	}
}
