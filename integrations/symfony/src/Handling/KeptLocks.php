<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use WeakMap;

/**
 * The locks of messages whose handler has failed, until it is decided whether they are retried.
 *
 * @internal
 */
final class KeptLocks
{
	/** @var WeakMap<object, HeldLock> */
	private WeakMap $locks;

	public function __construct()
	{
		$this->locks = new WeakMap();
	}

	public function keep(object $message, HeldLock $lock): void
	{
		$this->locks[$message] = $lock;
	}

	public function of(object $message): ?HeldLock
	{
		return $this->locks[$message] ?? null;
	}

	public function forget(object $message): void
	{
		unset($this->locks[$message]);
	}
}
