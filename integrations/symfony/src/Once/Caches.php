<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use Doctrine\DBAL\Connection;
use Psr\Cache\CacheItemInterface;
use RedisLock\Common\Support\Uninterrupted;
use RedisLock\Pdo\Table\OnExit;
use RedisLock\Symfony\Writes\Databases;
use RedisLock\Symfony\Writes\OnceCall;
use Symfony\Component\Cache\Adapter\ProxyAdapter;
use Throwable;

/**
 * Keeps a retry from finding rolled-back values in Doctrine's shared caches, which Doctrine fills without waiting for
 * the commit.
 *
 * This class empties the regions of the second-level cache after a rollback, but a process that is killed before its
 * commit leaves uncommitted values there.
 *
 * @internal
 */
final class Caches
{
	public function __construct(private readonly Databases $databases, private readonly Connection $db)
	{
	}

	/**
	 * Runs the callback without letting it store anything in the result cache. Clearing that cache afterwards is not an
	 * option, because its pool may hold the application's other items.
	 */
	public function withoutStoringResults(callable $callback): void
	{
		$replaced = [];
		foreach ($this->databases->configurationsOf($this->db) as $configuration) {
			$pool = $configuration->getResultCache();
			if ($pool !== null) {
				$replaced[] = [$configuration, $pool];
				$configuration->setResultCache(new class ($pool) extends ProxyAdapter {
					public function save(CacheItemInterface $item): bool
					{
						// Only refuse to save during once(), because a query object that the callback has created keeps
						// using this pool afterwards.
						return OnceCall::current() === [] && parent::save($item);
					}
				});
			}
		}
		$restore = static function () use ($replaced): void {
			foreach (array_reverse($replaced) as [$configuration, $pool]) {
				$configuration->setResultCache($pool);
			}
		};
		try {
			OnExit::guard($callback, $restore);
		} finally {
			$restore();
		}
	}

	/**
	 * Evicts whole regions of the second-level cache, because any read after a write may have stored something there.
	 */
	public function evictEntities(): void
	{
		foreach ($this->databases->managersOf($this->db) as $manager) {
			try {
				Uninterrupted::run(static function () use ($manager): void {
					$manager->getCache()?->evictEntityRegions();
					$manager->getCache()?->evictCollectionRegions();
					$manager->getCache()?->evictQueryRegions();
				});
			} catch (Throwable) {
				// Ignore the error, so that it does not hide the cause of the rollback. Symfony's pools log their own
				// failures.
			}
		}
	}
}
