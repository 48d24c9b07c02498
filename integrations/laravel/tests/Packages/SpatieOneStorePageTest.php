<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Packages;

/** docs/laravel/tenants.md says that spatie's users need no store "locks" if their default store is on Redis. */
final class SpatieOneStorePageTest extends SpatiePageTest
{
	protected const HAS_OWN_STORE = false;
}
