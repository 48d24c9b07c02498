<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use RedisLock\Symfony\Writes\OnceCall;
use Symfony\Component\Lock\Exception\LockConflictedException;
use Symfony\Component\Lock\Exception\LockReleasingException;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\LockInterface;

/**
 * A second lock that marks a deduplicated message as not committed yet, because a killed process does not release its
 * deduplication lock. The mark is named after the ID of once(). If a callback finds its own mark, the attempt that left
 * the mark cannot have committed, or the callback would not run.
 *
 * The mark has the deduplication lock's TTL, because a store may refuse a longer one, and is refreshed once that lock
 * is taken. A retry that finds the mark gives its stamp a key with a random suffix, which neither the killed attempt
 * nor a later one can hold. That message therefore does not count as a duplicate of others with the original key.
 *
 * A dispatch after once() gets no mark, because it also runs if the callback was skipped. A mark that such a dispatch
 * found could belong to a living process, and overlapping deliveries would each queue a copy.
 *
 * The killed attempt's stamp keeps discarding other messages until its TTL ends. So does the stamp of a message that
 * dropIfHeld has discarded. A shorter TTL ends the discarding sooner, but lets duplicates in while a message waits in
 * its queue.
 *
 * @internal
 */
final class Mark
{
	/**
	 * The new name for the deduplication lock if a killed attempt's mark was found, because that attempt may still hold
	 * the original lock. No later attempt uses the new name, so it does no harm if this lock outlives the mark.
	 */
	public ?string $substitute = null;

	/**
	 * The name of the mark's lock. Keep its format, because workers of different releases find each other's marks by
	 * it.
	 */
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
	 * Acquires the mark, and counts one more user, even if a killed attempt holds the mark. The mark uses the store of
	 * the deduplication lock, and moves if a later user passes another factory. The mark also uses the deduplication
	 * lock's TTL, because a quorum might refuse a longer one.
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
			// Extend the mark to the longer TTL. Either a middleware has delayed the message since the mark was set, or
			// this is another message with the same key.
			$this->extend($ttl);
		}
		$this->users++;
	}

	/**
	 * Refreshes the mark. Call this after the deduplication lock was taken, so that the mark does not expire first.
	 *
	 * @param float|null $seconds how long that lock lasts. The mark's TTL never gets shorter
	 */
	public function extend(?float $seconds): void
	{
		try {
			// Skip a mark without a TTL, because the store then chooses the TTL, and Symfony cannot refresh the lock.
			if ($this->ttl) {
				$ttl = max($this->ttl, $seconds ?? 0.0);
				$this->lock?->refresh($ttl);
				$this->ttl = $ttl;
			}
		} catch (LockConflictedException) {
			// Ignore an expired mark. The mark is only needed if the process is killed, so its loss must not fail the
			// dispatch.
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
			// Do not fail the callback, because a leftover mark can at worst repeat a message. Symfony's Lock logs the
			// error.
		}
		$this->lock = null;
	}
}
