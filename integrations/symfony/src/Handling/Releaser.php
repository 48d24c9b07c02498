<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Psr\Log\LoggerInterface;
use RedisLock\Common\Retry\Cause;
use RedisLock\Common\Support\Printable;
use RedisLock\Symfony\Requeueing\Waker;
use Throwable;

/**
 * Releases the lock of a message, or keeps it for the retry, and logs the outcome.
 *
 * @internal
 */
final class Releaser
{
	private const UNRELEASED_LIMIT = 100;

	/** @var array<array-key, HeldLock> those whose release has failed, by name, oldest first */
	private array $unreleased = [];

	public function __construct(
		private readonly KeptLocks $keptLocks,
		private readonly bool $confirmRelease,
		private readonly ?LoggerInterface $logger,
		private readonly ?Waker $waker = null,
	) {
	}

	/** A lock whose release has failed must not keep out this process's next message. */
	public function retryFailedRelease(string $name): void
	{
		($this->unreleased[$name] ?? null)?->release();
		unset($this->unreleased[$name]);
	}

	/** Call it when the handler's work is committed or rolled back. Only the first call counts. */
	public function release(HeldLock $held): void
	{
		if ($held->isEnded) {
			return;
		}
		$held->isEnded = true;
		$held->reacquisition->end();
		// Also for a lock that is kept, because it is released if no retry follows.
		$this->waker?->noteRelease($held->lock->name, $held->minHold - $held->age() / 1e9);
		$message = $held->keepFor;
		// KeptLocks is a WeakMap, whose values must not refer to their keys.
		$held->keepFor = null;
		if ($held->hasFailed && $message !== null) {
			$this->keptLocks->keep($message, $held, $held->lock->name);
			return;
		}
		$context = $held->logContext + ['hold_ms' => round($held->age() / 1e6, 1)];
		$reason = Cause::ofLoss($held->mutex);
		$context += $reason === null ? [] : ['reason' => Printable::text($reason)];
		try {
			$released = $held->release($this->confirmRelease);
		} catch (Throwable $failure) {
			// The handler's fate is decided. The lease ends the lock, unless this process needs it before.
			$this->unreleased[$held->lock->name] = $held;
			$this->unreleased = array_slice($this->unreleased, -self::UNRELEASED_LIMIT, preserve_keys: true);
			$this->logger?->warning(
				$held->reword('Message {class}: lock "{lock}" could not be released: {problem}'),
				$context + ['problem' => Printable::text($failure->getMessage()), 'exception' => $failure],
			);
			return;
		}
		if ($released) {
			$this->logger?->info(
				$held->reword('Message {class}: lock "{lock}" waited {wait_ms} ms, held {hold_ms} ms, fence {fence}.'),
				$context,
			);
		} else {
			$text = 'Message {class}: lock "{lock}" was lost before the handler was done, after {hold_ms} ms.';
			$this->logger?->warning($held->reword($text) . ($reason === null ? '' : ' {reason}'), $context);
		}
	}
}
