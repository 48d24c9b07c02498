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
 * Runs a handler and deals with the loss of its lock. It allows an interruption only if it can retire the worker.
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
	 * @param non-empty-array<HeldLock> $locks all those of the work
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
			// In a list, because the result may be null.
			$handled = [$step()];
		};
		try {
			self::guard($locks, $handler, $grace);
		} catch (Throwable $problem) {
			// Rethrown below, after the clean-up.
		}

		$held = self::findLost($locks);
		$stopped = $held->lock->timesStopped() > 0;
		// After a handler that has returned, the exception is guard()'s own, which does not know of rivals.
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
		// A message that waits in a batch fails when its handler acknowledges it.
		if ($stopped && !Work::waitsInBatch($handled[0] ?? null)) {
			throw self::asLoss($held, $problem);
		}
		// A loss that shows only after the handler has finished must not make it run again.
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

	/** An interruption can leave any state half changed. The worker still needs its connections to send the retry. */
	private function retireWorker(HeldLock $held): void
	{
		$this->connections->reset();
		$this->retirement?->retire($held->lock->name);
	}

	/** If something swallowed the exception, the handler's outcome cannot be trusted and must not prevent a retry. */
	private static function asLoss(HeldLock $held, ?Throwable $problem): Throwable
	{
		if ($problem !== null && self::isLoss($problem) && !self::wouldSkipWork($held, $problem)) {
			return $problem;
		}
		$when = $held->reword('while the handler ran');
		$message = "The lock \"{$held->lock->name}\" was lost $when. " . Cause::ofLoss($held->mutex);
		return new LostException(Printable::text(rtrim($message)), 0, $problem);
	}

	/** A retry skips the message's handlers that returned, though one of them may have swallowed the exception. */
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

	/** The database can know of a loss before this process does. */
	private static function isRefusal(?Throwable $problem): bool
	{
		return $problem !== null
			&& ($problem instanceof StaleFenceException || self::isRefusal($problem->getPrevious()));
	}
}
