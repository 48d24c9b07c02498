<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Locks;

use Symfony\Component\Lock\Key;
use WeakMap;
use WeakReference;

/**
 * The shared locks of this process, in all its stores. A nested reader may come through another store than the outer
 * reader.
 *
 * @internal
 */
final class Readers
{
	/** @var WeakMap<Holding, WeakReference<Key>>|null */
	private static ?WeakMap $keys = null;

	public static function add(Key $key, Holding $holding): void
	{
		self::$keys ??= new WeakMap();
		self::$keys[$holding] = WeakReference::create($key);
	}

	/** @return list<Holding> those that hold this name, on whatever server and with whatever prefix */
	public static function of(string $name): array
	{
		$readers = [];
		foreach (self::$keys ?? [] as $holding => $key) {
			if ($holding->shared && (string) $key->get() === $name && !$holding->isOfParent()) {
				$readers[] = $holding;
			}
		}
		return $readers;
	}

	/**
	 * Whether another Key still uses the same lock. A Key whose time is over loses the lock here, so that it cannot
	 * release the lock later.
	 */
	public static function isJoined(Holding $holding): bool
	{
		foreach ($holding->joined ? self::$keys ?? [] : [] as $other => $key) {
			if ($other !== $holding && $other->lock === $holding->lock) {
				if (!$other->isOver()) {
					return true;
				}
				$other->forget();
				$key->get()?->removeState(KeyState::LOCK);
			}
		}
		return false;
	}
}
