<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Illuminate\Cache\Repository as BaseRepository;
use UnitEnum;

use function Illuminate\Support\enum_value;

/**
 * Laravel's own, but Cache::funnel() is first come, first served. Laravel 11 has none.
 *
 * @internal
 */
final class Repository extends BaseRepository
{
	/** @param UnitEnum|string $name */
	public function funnel($name): Funnel
	{
		return new Funnel($this, enum_value($name));
	}
}
