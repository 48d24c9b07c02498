<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Closure;
use Psr\Log\LoggerInterface;
use RedisLock\Common\Support\SnoozedFlag;
use RedisLock\Common\Support\Printable;
use RedisLock\LockProvider;
use RedisLock\Symfony\Locks\LockName;
use Symfony\Component\DependencyInjection\Exception\EnvNotFoundException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Throwable;

/**
 * Wakes a snoozed message when its lock is free. A snoozed message is an ordinary delayed message of a doctrine://
 * transport, and waking only ends its delay. So no failure here can lose, double or fail a message.
 *
 * All waking is done in flush(), which runs after the worker has acknowledged its message, or at the end of a request
 * or command. So waking is outside the handler's transaction, fence and checkpoints, and a kill there repeats no
 * message.
 *
 * A middleware that ran before the message found its lock busy may still hold a lock of its own, which would block the
 * message's next worker. Such a message is therefore pending until flush(), and no release wakes it before then.
 *
 * @internal
 */
final class Waker
{
	/** Limits the releases that are remembered, because a command can release any number of locks before it ends. */
	private const MAX_RELEASES = 1000;

	/**
	 * Limits the immediate wake-ups for a lock that looks free but is still refused, as on a split quorum. Otherwise,
	 * its messages would be requeued and woken without a pause.
	 */
	private const MAX_FREE_REFUSALS = 10;

	/**
	 * @var array<array-key, LockProvider> the client of each lock, by name. It is stored because flush() may run after
	 *        the application has left the tenant
	 */
	private array $snoozed = [];

	/** @var list<array{string, string, mixed}> the lock, the transport and the ID of each pending message */
	private array $pending = [];

	/**
	 * @var array<array-key, array{LockProvider, float}> by lock: its client, and the Unix time from which the lock is
	 *        free
	 */
	private array $released = [];

	/** How often in a row a lock was free just after it was refused. */
	private int $freeRefusals = 0;

	/**
	 * @param Closure(): LockProvider $client
	 * @param array<string, Closure(): ?DoctrineQueue> $queues by transport
	 * @param Closure(): LoggerInterface $logger
	 */
	public function __construct(
		private readonly Closure $client,
		private readonly array $queues,
		private readonly float $maxDelay,
		private readonly Closure $logger,
	) {
	}

	/** @return Envelope what to send to the transport */
	public function snooze(Envelope $envelope, string $lock, string $transport, bool $isPending): Envelope
	{
		$this->attempt($lock, function () use (&$envelope, $lock, $transport, $isPending): void {
			if (isset($this->queues[$transport]) && $this->queues[$transport]() !== null) {
				$this->snoozed[$lock] = ($this->client)();
				$envelope = $envelope->with(new SnoozedStamp($lock, $isPending));
			}
		});
		return $envelope;
	}

	/** @param Envelope $sent as the transport has returned it */
	public function notePending(Envelope $sent, string $lock, string $transport): void
	{
		$id = $sent->last(TransportMessageIdStamp::class)?->getId();
		if ($id !== null && isset($this->snoozed[$lock], $this->queues[$transport])) {
			$this->pending[] = [$lock, $transport, $id];
		}
	}

	/**
	 * @param float $remainingHold seconds for which a minimum hold still keeps the lock
	 * @param bool $wasUsed false: no work has run under it, for example because another lock of its message was busy
	 */
	public function noteRelease(LockProvider $client, string $lock, float $remainingHold, bool $wasUsed): void
	{
		if ($wasUsed) {
			$this->freeRefusals = 0;
		}
		$this->released[$lock] = [$client, microtime(true) + $remainingHold];
		if (count($this->released) > self::MAX_RELEASES) {
			unset($this->released[array_key_first($this->released)]);
		}
	}

	public function flush(): void
	{
		if ($this->snoozed === [] && $this->released === []) {
			return;
		}
		$pending = $this->pending;
		$snoozed = $this->snoozed;
		$released = $this->released;
		$this->pending = [];
		$this->snoozed = [];
		$this->released = [];
		foreach ($pending as [$lock, $transport, $id]) {
			$tag = SnoozingSerializer::tag($lock);
			$this->attempt($lock, fn () => $this->queues[$transport]()?->allowWaking($id, $tag));
		}
		foreach ($snoozed as $lock => $client) {
			$this->attempt("$lock", fn () => $this->afterSnoozing($client, "$lock"));
		}
		foreach ($released as $lock => [$client, $freeAt]) {
			// Stop at the first failure, because each further lock could cost another timeout of Redis.
			if (!$this->attempt("$lock", fn () => $this->afterRelease($client, "$lock", $freeAt))) {
				return;
			}
		}
	}

	private function afterSnoozing(LockProvider $client, string $lock): void
	{
		self::flag($client, $lock)->setFor($this->longestDelay());
		if (self::isHeld($client, $lock)) {
			$this->freeRefusals = 0;
		} elseif (++$this->freeRefusals <= self::MAX_FREE_REFUSALS) {
			// Wake a message now, because the holder may have released the lock before this message was snoozed.
			$this->wake($lock, time());
		}
	}

	private function afterRelease(LockProvider $client, string $lock, float $freeAt): void
	{
		// Check the queues first, so that an application without a doctrine:// transport makes no call to Redis.
		if ($this->queues() === [] || !self::flag($client, $lock)->isSet()) {
			return;
		}
		if ($freeAt > microtime(true)) {
			$this->wake($lock, (int) ceil($freeAt));
		} elseif (!self::isHeld($client, $lock)) {
			$this->wake($lock, time());
		}
	}

	/** @return array<DoctrineQueue> */
	private function queues(): array
	{
		return array_filter(array_map(static function (Closure $queue): ?DoctrineQueue {
			try {
				return $queue();
			} catch (EnvNotFoundException) {
				// Skip the transport, because this process may lack the environment variable of a transport that it
				// never uses.
				return null;
			}
		}, $this->queues));
	}

	/** Wakes one message of each queue, because some queues may have no idle worker. */
	private function wake(string $lock, int $due): void
	{
		$latest = time() + $this->longestDelay();
		foreach ($this->queues() as $queue) {
			$this->attempt($lock, static fn () => $queue->wakeOne(SnoozingSerializer::tag($lock), $due, $latest));
		}
	}

	/**
	 * Returns the longest delay of a snoozed message, in seconds. It includes a margin, because the transport rounds
	 * up, and clocks differ a little.
	 */
	private function longestDelay(): int
	{
		return (int) ceil($this->maxDelay) + 2;
	}

	private static function flag(LockProvider $client, string $lock): SnoozedFlag
	{
		return new SnoozedFlag($client, SnoozingSerializer::tag($lock));
	}

	private static function isHeld(LockProvider $client, string $lock): bool
	{
		return $client->inspect(LockName::fit($lock))['held'];
	}

	/** @return bool false: the step has failed, which is only logged */
	private function attempt(string $lock, Closure $step): bool
	{
		try {
			$step();
			return true;
		} catch (Throwable $failure) {
			($this->logger)()->warning(
				'Lock "{lock}": could not make a requeued message available early, '
					. 'so it may wait for its whole delay: {problem}',
				Printable::context(['lock' => $lock, 'problem' => $failure->getMessage(), 'exception' => $failure]),
			);
			return false;
		}
	}
}
