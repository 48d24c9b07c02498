<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint\Cache;

/** @internal */
trait TagAwarePool
{
	use Pool;

	/** @param array<string> $tags */
	public function invalidateTags(array $tags): bool
	{
		$this->checkpoints?->check();
		return parent::invalidateTags($tags);
	}
}
