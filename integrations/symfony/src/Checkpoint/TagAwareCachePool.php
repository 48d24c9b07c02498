<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint;

use Symfony\Component\Cache\Adapter\TagAwareAdapterInterface;
use Symfony\Contracts\Cache\TagAwareCacheInterface;

/** @internal */
final class TagAwareCachePool extends CachePool implements TagAwareAdapterInterface, TagAwareCacheInterface
{
	public function invalidateTags(array $tags): bool
	{
		$this->checkpoints->check();
		assert($this->pool instanceof TagAwareAdapterInterface);
		return $this->pool->invalidateTags($tags);
	}
}
