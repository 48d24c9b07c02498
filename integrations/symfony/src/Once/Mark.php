<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use RedisLock\Symfony\Writes\OnceCall;
use Symfony\Component\Lock\Exception\LockReleasingException;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\LockInterface;

/**
 * A killed process releases no deduplication lock. A second lock, named after the ID of once(), therefore marks each
 * uncommitted message. If a callback finds its own mark, the attempt that left it cannot have committed, or the
 * callback would not run.
 *
 * @internal
 */
final class Mark
{
	/** In seconds. The mark is set before the deduplication lock is taken, and must not expire before it. */
	private const MARGIN = 60.0;

	/** Whether this attempt has queued such a message. After a kill, that stands in for the deduplication lock. */
	public bool $isQueued = false;

	/** Workers of different releases find each other's marks by this name. */
	private readonly string $name;

	private ?LockInterface $lock = null;

	/** How many dispatches of this attempt need the mark. */
	private int $users = 0;

	private bool $isLeftOver = false;

	/** @param string $resource the name of the deduplication lock */
	public function __construct(private readonly LockFactory $locks, OnceCall $call, string $resource)
	{
		$this->name = 'redislock-once-' . hash('sha256', serialize([$call->connection, $call->id, $resource]));
	}

	/**
	 * @param float|null $ttl that of the deduplication lock
	 * @return bool false if an earlier attempt has left the mark
	 */
	public function set(?float $ttl): bool
	{
		if ($this->users === 0 && !$this->isLeftOver) {
			$this->lock = $this->locks->createLock($this->name, $ttl ? $ttl + self::MARGIN : null, autoRelease: false);
			$this->isLeftOver = !$this->lock->acquire();
		}
		if (!$this->isLeftOver) {
			$this->users++;
		}
		return !$this->isLeftOver;
	}

	public function remove(): void
	{
		if ($this->isLeftOver || --$this->users > 0) {
			return;
		}
		try {
			$this->lock?->release();
		} catch (LockReleasingException) {
			// A mark that stays can only repeat a message, so this must not fail the callback. The lock logs it.
		}
	}
}
