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
	/** @var WeakMap<object, list<HeldLock>> */
	private WeakMap $locks;

	public function __construct()
	{
		$this->locks = new WeakMap();
	}

	public function keep(object $message, HeldLock $lock): void
	{
		$this->locks[$message] = [...$this->of($message), $lock];
	}

	/** @return list<HeldLock> */
	public function of(object $message): array
	{
		return $this->locks[$message] ?? [];
	}

	/** @return list<HeldLock> */
	public function remove(object $message): array
	{
		$locks = $this->of($message);
		unset($this->locks[$message]);
		return $locks;
	}
}
