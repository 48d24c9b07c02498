<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Messenger\Locking;

use LogicException;
use RedisLock\GuardedMutex;
use RedisLock\LockProvider;
use RedisLock\Mutex;
use RedisLock\MutexFactory;
use RedisLock\Symfony\Config\Timeouts;
use RedisLock\Symfony\LockName;
use RedisLock\Symfony\Messenger\CheckpointRenewal;
use RedisLock\Symfony\Messenger\HeldLock;
use RedisLock\Symfony\Messenger\KeptLockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Messenger\Requirement;
use RedisLock\Worker\Capabilities;
use Symfony\Component\Messenger\Envelope;

/**
 * Acquires the lock of a message, or takes it over from an earlier attempt or an earlier message of the transaction.
 *
 * @internal
 */
final class Acquirer
{
	private const UNRELEASED_LIMIT = 100;

	/** @var array<array-key, HeldLock> by name, oldest first */
	private array $unreleased = [];

	public function __construct(private readonly bool $fenceIsCheckpoint)
	{
	}

	/** Remembers a lock whose release has failed, so that it does not keep out this process's next message. */
	public function releaseLater(HeldLock $held): void
	{
		$this->unreleased[$held->lock->name] = $held;
		$this->unreleased = array_slice($this->unreleased, -self::UNRELEASED_LIMIT, preserve_keys: true);
	}

	/** @param HeldLock|null $previous the same lock, of a finished handler whose work is not committed yet */
	public function acquire(
		MutexFactory $client,
		Requirement $required,
		Envelope $envelope,
		?HeldLock $previous,
	): ?HeldLock {
		($this->unreleased[$required->name] ?? null)?->release();
		unset($this->unreleased[$required->name]);
		$name = LockName::fit($required->name);
		$renewFor = Capabilities::renews() ? $required->renewFor : 0.0;
		$mutex = $client instanceof LockProvider
			? $client->lock($name, $required->ttl, renewFor: $renewFor, label: MessageLabel::of($envelope))
			: $client->lock($name, $required->ttl, renewFor: $renewFor);
		if ($required->minHold > 0.0 && !$mutex instanceof GuardedMutex) {
			throw new LogicException(
				'minHold needs a GuardedMutex. Upgrade the extension or the polyfill to version 1.1 or later.',
			);
		}
		$token = $previous?->mutex->detach() ?? self::keptToken($client, $required, $envelope);
		$fence = ($token === null ? null : self::takeOver($client, $mutex, $token))
			?? Timeouts::retry($client)->acquire(static fn (float $wait) => $mutex->acquire($wait), $required->wait);
		if ($fence === null) {
			return null;
		}
		$renewal = Capabilities::renews() ? null : new CheckpointRenewal($mutex, $required->ttl, $required->renewFor);
		$checked = $this->fenceIsCheckpoint && $required->renewFor > 0.0;
		$lock = new MessageLock($required->name, $fence, $mutex, $renewal, $checked);
		return new HeldLock($lock, $mutex, $required->ttl, $client, $required->minHold);
	}

	private static function keptToken(MutexFactory $client, Requirement $required, Envelope $envelope): ?string
	{
		$kept = $envelope->last(KeptLockStamp::class);
		$inspect = static fn (): array => $client->inspect(LockName::fit($required->name));
		return $kept?->name === $required->name && Timeouts::retry($client)->call($inspect)['fence'] === $kept->fence
			? $kept->token
			: null;
	}

	private static function takeOver(MutexFactory $client, Mutex $mutex, #[\SensitiveParameter] string $token): ?int
	{
		$retry = Timeouts::retry($client);
		$fence = $retry->call(static fn (): ?int => $mutex->attach($token));
		return $fence !== null && $retry->call(static fn (): bool => $mutex->renew()) ? $fence : null;
	}
}
