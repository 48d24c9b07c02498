<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Jobs;

use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Support\Facades\Log;
use RedisLock\Common\Support\Holder;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Cache\Store;
use RedisLock\Laravel\Events\FencedJobSkipped;
use RedisLock\Laravel\Locking\Acquisition;
use RedisLock\Laravel\Locking\Terms;
use RedisLock\Laravel\Queue\Caller;
use RedisLock\Laravel\Queue\JobLabel;
use RedisLock\Laravel\Queue\MockedJob;
use RedisLock\Laravel\Reload\MissingModel;
use RedisLock\Laravel\Reload\Restorations;
use RedisLock\Laravel\Reload\UnreachableOrigin;
use RedisLock\Laravel\Requeueing\Contention;
use RedisLock\Laravel\Requeueing\Redelivery;
use RedisLock\Laravel\Requeueing\Requeue;
use RedisLock\Laravel\Requeueing\Snoozing;
use RedisLock\Laravel\Requeueing\WakeUps;
use RedisLock\Laravel\Support\Rescue;

/**
 * Decides whether a delivered job runs now. One that does not is snoozed, requeued, dropped or failed.
 *
 * Delivery asks in this order, and the job runs if it passes all three:
 * 1. Does it get all its locks? acquire(), or else settleWithoutLock().
 * 2. Is its work still to do? settleIfDone().
 * 3. Are its models current? Or else settleWithoutReload().
 *
 * Snoozing chooses how long the worker waits, Requeue returns the job, and Contention decides whether that uses a
 * try. A job that has started fails by its own exception, by a lost lock (Locking/GuardedRun) or by a flagged
 * ID (Once/UnfinishedWork).
 *
 * @internal
 */
final class Admission
{
	/**
	 * Whether somebody else has held one of the locks since Laravel restored the job's models, which may therefore be
	 * stale.
	 */
	public bool $hasWaited = false;

	/**
	 * The name of the lock that the job has asked for last. If the job does not get its locks, this is the busy one.
	 */
	private string $lock;

	/** @var array<Snoozing> by the name of the lock */
	private array $snoozings = [];

	/** Null unless the job can be snoozed. */
	private readonly ?WakeUps $wakeUps;

	private readonly ?Redelivery $redelivery;

	/** @param Store|null $store null: the lock is not in Redis */
	public function __construct(
		private readonly object $job,
		private readonly Terms $terms,
		private readonly ?Contention $contention,
		private readonly ?Store $store,
		private readonly Caller $caller,
	) {
		$snoozes = $store !== null && $contention !== null && Contention::knows($contention->job) && $terms->snoozes();
		$this->wakeUps = $snoozes ? new WakeUps($contention) : null;
		$this->lock = $terms->names[0];
		$this->redelivery = $store !== null && $terms->dropsIfHeld ? Redelivery::of($job->job ?? null, $store) : null;
	}

	/**
	 * @param array<mixed> $payload the queued job's decoded payload
	 * @return Contention|null null: going back to the queue uses a try
	 */
	public static function contentionOf(mixed $queued, Terms $terms, array $payload): ?Contention
	{
		if (!$terms->dropsIfHeld && $terms->requeueFor !== null) {
			return Contention::of($queued, $terms->requeueFor, $payload);
		}
		return Contention::byDefault($queued, $payload);
	}

	/**
	 * @param bool $mayWaitInLine false if the job only tries this lock, because it holds others of its list
	 * @param float|null $turnWait as for Snoozing::acquire()
	 */
	public function acquire(Acquisition $lock, float $wait, bool $mayWaitInLine, ?float $turnWait = null): bool
	{
		$this->lock = $lock->name;
		$snoozing = $this->snoozing($lock->name);
		$fence = null;
		if ($wait > 0 && !$this->hasWaited && $this->mayHaveQueuedModels()) {
			// Try once without waiting, because only that shows whether somebody else holds the lock, and may be
			// changing the job's models.
			$fence = $lock->acquire(0.0);
			$this->hasWaited = $fence === null;
		}
		$fence ??= $snoozing === null || !$mayWaitInLine
			? $lock->acquire($wait)
			: $snoozing->acquire($lock->acquire(...), $wait, $turnWait);
		if ($fence === null) {
			$this->hasWaited = true;
		} elseif ($snoozing !== null) {
			$snoozing->acquired();
			$this->wakeUps?->add($snoozing->jobs);
		}
		return $fence !== null;
	}

	/** Requeues, drops or fails a job whose lock is busy. Call it after the job has released all its other locks. */
	public function settleWithoutLock(): void
	{
		if ($this->wakeUps !== null && $this->contention?->refunds > 0) {
			// Wake a snoozed job for each other lock of the list. This job may have been woken for one of those locks,
			// and must pass that turn on.
			foreach (array_diff($this->terms->names, [$this->lock]) as $other) {
				$snoozing = $this->snoozing($other);
				if ($snoozing !== null) {
					$this->wakeUps->add($snoozing->jobs);
				}
			}
		}
		$name = $this->terms->limit === null ? $this->lock : "$this->lock:semaphore";
		$holder = $this->store === null ? null : Holder::find($this->store->client(), $name);
		$outcome = 'failed';
		try {
			$outcome = $this->settleIfDone() ?? $this->requeueOrDrop($holder);
		} finally {
			$this->announce($outcome, $holder);
		}
	}

	/** @return 'requeued'|'deleted'|null as for Redelivery::settle() */
	public function settleIfDone(): ?string
	{
		return $this->redelivery?->settle(fn () => $this->requeue()->withBackoff($this->contention));
	}

	/**
	 * Settles a job whose models could not be reloaded. If a model is missing, Laravel fails or deletes the job. If a
	 * model may be stale, the job is requeued if possible.
	 */
	public function settleWithoutReload(MissingModel|UnreachableOrigin $cause): void
	{
		$contention = $this->contentionOrDefault();
		$queued = $this->job->job ?? null;
		if ($cause instanceof MissingModel) {
			$cause->settle($this->job);
		} elseif ($contention !== null) {
			$this->requeue()->forCurrentModels($contention);
		} elseif (!$this->terms->dropsIfHeld || $queued === null) {
			$this->requeue()->withBackoff($this->contention);
		} else {
			// Fail the job. This queue cannot record that the job has had its lock, so dontRelease() could drop the
			// job's next delivery.
			$this->requeue()->whenSafe($queued, static fn () => $queued->fail($cause), forModels: true);
		}
	}

	/** Records that the job has succeeded. Call it before the lock is released. */
	public function recordSuccess(): void
	{
		$this->redelivery?->recordEnd();
	}

	/**
	 * Whether the job may have restored models, whose reload needs to know $hasWaited. This is false for a synchronous
	 * job. If its models cannot be reloaded, such a job runs with a warning whether or not it has waited.
	 */
	private function mayHaveQueuedModels(): bool
	{
		$queued = $this->job->job ?? null;
		// Check for the contract, because the FakeJob of Laravel 11 does not implement it.
		$isQueued = $queued instanceof JobContract && MockedJob::filter($queued) && !$queued instanceof SyncJob;
		return $queued === null || ($isQueued && Restorations::of($queued)->all !== []);
	}

	/** @return 'requeued'|'deleted' */
	private function requeueOrDrop(?Holder $holder): string
	{
		$contention = $this->contentionOrDefault();
		if ($contention?->hadLock) {
			$this->requeue()->forCurrentModels($contention);
		} elseif (!$this->terms->dropsIfHeld || JobLabel::mayBe($this->job, $holder)) {
			$this->requeue()->withBackoff($this->contention);
		} else {
			// Do nothing, because Laravel deletes a job that nobody has released.
			return 'deleted';
		}
		return 'requeued';
	}

	/**
	 * Logs that the job has found its lock held, and fires FencedJobSkipped. This never throws, because Laravel would
	 * then fail a job that is already back in its queue, or retry a dropped job.
	 *
	 * @param 'requeued'|'deleted'|'failed' $outcome
	 */
	private function announce(string $outcome, ?Holder $holder): void
	{
		$job = $this->job;
		$lock = $this->lock;
		if ($this->store !== null) {
			$context = ['job' => JobLabel::of($job), 'lock' => $lock, 'holder' => (string) ($holder ?? 'unknown')];
			$context = Printable::context($context + ['outcome' => $outcome]);
			Rescue::run(static fn () => Log::info('A job found its lock held', $context));
		}
		Rescue::run(static fn () => event(new FencedJobSkipped($job, $lock, $outcome)));
	}

	/**
	 * Returns a Contention even if the job's options give it none, because a job that is requeued to get current models
	 * never uses a try.
	 */
	private function contentionOrDefault(): ?Contention
	{
		return $this->contention ?? Contention::byDefault(JobLabel::queued($this->job));
	}

	private function requeue(): Requeue
	{
		return new Requeue($this->job, $this->terms, $this->lock, $this->snoozing($this->lock), $this->caller);
	}

	/**
	 * Returns the Snoozing for this lock, or null if the job cannot be snoozed. Call it before the job runs, because
	 * the job may switch the store to another tenant.
	 */
	private function snoozing(string $name): ?Snoozing
	{
		if ($this->wakeUps === null || $this->contention === null || $this->store === null) {
			return null;
		}
		$longestDelay = min($this->terms->delays()[1], 86400);
		return $this->snoozings[$name]
			??= new Snoozing($this->contention, $this->caller, $this->store, $name, $longestDelay);
	}
}
