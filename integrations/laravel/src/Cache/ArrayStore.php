<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Illuminate\Cache\ArrayStore as BaseStore;

/**
 * The cache store "array" in the tests of an application: its locks have what those of the driver "redislock" have.
 *
 * @internal
 */
final class ArrayStore extends BaseStore
{
	/**
	 * @param string $name
	 * @param int $seconds
	 * @param string|null $owner
	 */
	public function lock($name, $seconds = 0, $owner = null): ArrayLock
	{
		return new ArrayLock($this, $name, $seconds, $owner);
	}
}
