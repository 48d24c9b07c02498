<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use RedisLock\Symfony\Writes\OnceCall;
use Symfony\Component\Lock\Exception\LockConflictedException;
use Symfony\Component\Lock\Exception\LockReleasingException;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\LockInterface;

/**
 * A killed process releases no deduplication lock. A second lock, named after the ID of once(), therefore marks each
 * uncommitted message. If a callback finds its own mark, the attempt that left it cannot have committed, or the
 * callback would not run. That says nothing about a dispatch after once(), which therefore gets no mark.
 *
 * The mark has the deduplication lock's TTL, because a store may refuse a longer one, and is refreshed once that lock
 * is taken. A retry that finds the mark gives its stamp a key with a random suffix, which neither the dead attempt nor
 * a later one can hold. That message therefore does not count as a duplicate of others with the original key.
 *
 * A dispatch after once() also follows a skipped callback. A mark that it found could therefore belong to a living
 * process, and overlapping deliveries would each queue a copy.
 *
 * The killed attempt's stamp keeps discarding other messages until its TTL ends, as does that of a message which
 * dropIfHeld has discarded. A shorter TTL ends this sooner, but lets duplicates in while a message waits in its queue.
 *
 * @internal
 */
final class Mark
{
	/**
	 * Once a dead attempt's mark is found, this name replaces that of the deduplication lock, which it may still hold.
	 * No later attempt uses the same name, so a lock with it may outlive that mark.
	 */
	public ?string $substitute = null;

	/** Workers of different releases find each other's marks by this name. */
	private readonly string $name;

	private ?LockFactory $locks = null;

	private ?LockInterface $lock = null;

	private ?float $ttl = null;

	/** How many dispatches of this attempt need the mark. */
	private int $users = 0;

	/** @param string $resource the name of the deduplication lock */
	public function __construct(OnceCall $call, private readonly string $resource)
	{
		$this->name = 'redislock-once-' . hash('sha256', serialize([$call->connection, $call->id, $resource]));
	}

	/**
	 * Adds a user, even if a dead attempt holds the mark. The mark has the store of the deduplication lock, and moves
	 * if a later user names another one. It also has that lock's TTL, because a quorum might refuse a longer one.
	 */
	public function set(LockFactory $locks, ?float $ttl): void
	{
		if ($this->substitute === null && ($this->users === 0 || $locks !== $this->locks)) {
			$this->release();
			$lock = $locks->createLock($this->name, $ttl, autoRelease: false);
			if ($lock->acquire()) {
				[$this->locks, $this->lock, $this->ttl] = [$locks, $lock, $ttl];
			} else {
				$this->substitute = "$this->resource:" . bin2hex(random_bytes(8));
			}
		} elseif ($this->ttl < $ttl) {
			// A middleware has delayed the message since the mark was set, or this is another message.
			$this->extend($ttl);
		}
		$this->users++;
	}

	/**
	 * Call it after the deduplication lock was taken, so that the mark does not expire first.
	 *
	 * @param float|null $seconds how long that lock lasts. The mark's TTL never gets shorter
	 */
	public function extend(?float $seconds): void
	{
		try {
			// Without a TTL, the store chooses one, and Symfony cannot refresh the lock.
			if ($this->ttl) {
				$ttl = max($this->ttl, $seconds ?? 0.0);
				$this->lock?->refresh($ttl);
				$this->ttl = $ttl;
			}
		} catch (LockConflictedException) {
			// The mark has expired. That only matters if the process is killed, so it must not fail the dispatch.
		}
	}

	public function remove(): void
	{
		if (--$this->users === 0) {
			$this->release();
		}
	}

	private function release(): void
	{
		try {
			$this->lock?->release();
		} catch (LockReleasingException) {
			// A mark that stays can only repeat a message, so this must not fail the callback. The lock logs it.
		}
		$this->lock = null;
	}
}
