<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint\Cache;

use Psr\Cache\CacheItemInterface;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use Symfony\Component\Cache\CacheItem;

/**
 * Puts a checkpoint before the calls of a cache adapter. It is used in a subclass, which keeps the adapter's type and
 * methods. get() and delete() are covered too, because they call these methods.
 *
 * @internal
 */
trait Pool
{
	private ?Checkpoints $checkpoints = null;

	public function setCheckpoints(Checkpoints $checkpoints): void
	{
		$this->checkpoints = $checkpoints;
	}

	public function getItem(mixed $key): CacheItem
	{
		$this->checkpoints?->check();
		return parent::getItem($key);
	}

	/** @param array<string> $keys */
	public function getItems(array $keys = []): iterable
	{
		$this->checkpoints?->check();
		return parent::getItems($keys);
	}

	public function hasItem(mixed $key): bool
	{
		$this->checkpoints?->check();
		return parent::hasItem($key);
	}

	public function save(CacheItemInterface $item): bool
	{
		$this->checkpoints?->check();
		return parent::save($item);
	}

	public function saveDeferred(CacheItemInterface $item): bool
	{
		$this->checkpoints?->check();
		return parent::saveDeferred($item);
	}

	public function deleteItem(mixed $key): bool
	{
		$this->checkpoints?->check();
		return parent::deleteItem($key);
	}

	/** @param array<string> $keys */
	public function deleteItems(array $keys): bool
	{
		$this->checkpoints?->check();
		return parent::deleteItems($keys);
	}

	public function clear(string $prefix = ''): bool
	{
		$this->checkpoints?->check();
		return parent::clear($prefix);
	}
}
