<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use InvalidArgumentException;
use RedisLock\Common\Retry\Cause;
use RedisLock\Common\Support\Printable;
use RedisLock\LostException;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Symfony\Support\Connections;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Throwable;

/**
 * Runs a handler and deals with the loss of its lock. The handler may only be interrupted if the worker can be stopped
 * afterwards.
 *
 * @internal
 */
final class HandlerGuard
{
	/** @param float|null $grace seconds that a handler has to reach a checkpoint; null: never interrupt */
	public function __construct(
		private readonly Connections $connections = new Connections(),
		private readonly ?WorkerRetirement $retirement = null,
		private readonly ?float $grace = null,
	) {
		if ($grace !== null && (is_nan($grace) || $grace < 0.0)) {
			throw new InvalidArgumentException(
				"redislock.messenger.grace must be 0 seconds or more, or null. Got $grace.",
			);
		}
	}

	/**
	 * @template T
	 * @param non-empty-array<HeldLock> $locks all locks of the work
	 * @param Closure(): T $step the rest of the bus, or the callback
	 * @return T
	 */
	public function run(array $locks, Work $work, Closure $step): mixed
	{
		$grace = $work->isInWorker() && $this->retirement?->isPossible() ? $this->grace ?? INF : INF;
		$levels = $this->connections->transactionLevels();
		$handled = null;
		$problem = null;
		$handler = static function () use ($step, &$handled): void {
			// Wrap the result in a list, because the result itself may be null.
			$handled = [$step()];
		};
		try {
			self::guard($locks, $handler, $grace);
		} catch (Throwable $problem) {
			// Rethrown below, after the clean-up.
		}

		$held = self::findLost($locks);
		$stopped = $held->lock->timesStopped() > 0;
		// Ignore the exception if the handler has returned. It then comes from guard(), which cannot tell whether there
		// was a rival.
		$lost = $stopped || ($handled === null && self::isLoss($problem))
			|| (!$held->mutex->isHeld() && !$held->lock->mayGoOn());
		if ($stopped || ($handled === null && ($lost || self::isRefusal($problem)))) {
			$this->connections->markStale();
		}
		if ($grace < INF && $held->mutex->wasInterrupted()) {
			$this->retireWorker($held);
			throw self::asLoss($held, $problem);
		}
		if ($lost && $this->connections->rollBackTo($levels)) {
			throw self::asLoss($held, $problem);
		}
		// Do not throw for a message that waits in a batch, because that message fails when its handler acknowledges
		// it.
		if ($stopped && !Work::waitsInBatch($handled[0] ?? null)) {
			throw self::asLoss($held, $problem);
		}
		// Return the result even if a loss was found after the handler finished, or a retry would run the handler
		// again.
		return $handled !== null ? $handled[0] : throw $problem ?? self::asLoss($held, null);
	}

	/** @param non-empty-array<HeldLock> $locks */
	private static function guard(array $locks, Closure $work, float $grace): void
	{
		$held = array_pop($locks);
		$handler = $locks === [] ? $work : static fn () => self::guard($locks, $work, $grace);
		if ($grace < INF) {
			$held->lock->expectInterruption();
		}
		if (!$held->lock->mayGoOn()) {
			$held->mutex->assertHeld();
		}
		if ($held->mutex->isHeld()) {
			$held->mutex->guard($handler, $grace);
		} else {
			$handler();
		}
	}

	/**
	 * Returns the lock whose loss has had the gravest effect on the work, or any lock if none was lost.
	 *
	 * @param non-empty-array<HeldLock> $locks
	 */
	private static function findLost(array $locks): HeldLock
	{
		$signs = count($locks) === 1 ? [] : [
			static fn (HeldLock $held): bool => $held->mutex->wasInterrupted(),
			static fn (HeldLock $held): bool => $held->lock->timesStopped() > 0,
			static fn (HeldLock $held): bool => !$held->mutex->isHeld() && !$held->lock->mayGoOn(),
		];
		foreach ($signs as $shows) {
			foreach ($locks as $held) {
				if ($shows($held)) {
					return $held;
				}
			}
		}
		return $locks[array_key_first($locks)];
	}

	/**
	 * Stops the worker after this message, because an interruption can leave any state half changed. The worker still
	 * needs its connections to send the retry.
	 */
	private function retireWorker(HeldLock $held): void
	{
		$this->connections->reset();
		$this->retirement?->retire($held->lock->name);
	}

	/**
	 * Reports the handler's outcome as a loss. If code has swallowed the LostException, that outcome cannot be trusted,
	 * and must not prevent a retry.
	 */
	private static function asLoss(HeldLock $held, ?Throwable $problem): Throwable
	{
		if ($problem !== null && self::isLoss($problem) && !self::wouldSkipWork($held, $problem)) {
			return $problem;
		}
		$when = $held->reword('while the handler ran');
		$message = "The lock \"{$held->lock->name}\" was lost $when. " . Cause::ofLoss($held->mutex);
		return new LostException(Printable::text(rtrim($message)), 0, $problem);
	}

	/**
	 * Whether a retry would skip unfinished work. A retry skips the handlers that have returned, although one of them
	 * may have swallowed the LostException.
	 */
	private static function wouldSkipWork(HeldLock $held, Throwable $problem): bool
	{
		$stops = array_sum(array_map(static fn ($lock): int => $lock->timesStopped(), $held->lock->all()));
		return $problem instanceof HandlerFailedException
			&& $problem->getEnvelope()->last(HandledStamp::class) !== null
			&& $stops > count(array_filter($problem->getWrappedExceptions(), self::isLoss(...)));
	}

	private static function isLoss(?Throwable $problem): bool
	{
		return $problem !== null && ($problem instanceof LostException || self::isLoss($problem->getPrevious()));
	}

	/** Whether the database has refused a write. The database can know of a lost lock before this process does. */
	private static function isRefusal(?Throwable $problem): bool
	{
		return $problem !== null
			&& ($problem instanceof StaleFenceException || self::isRefusal($problem->getPrevious()));
	}
}
