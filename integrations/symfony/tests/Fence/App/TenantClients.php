<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use RedisLock\Client;

/** The application's own factory, which gives each tenant a key prefix. */
final class TenantClients
{
	public static ?string $prefix = null;

	public static function client(string $dsn): Client
	{
		return new Client($dsn, self::$prefix);
	}

	public static function prefix(): ?string
	{
		return self::$prefix;
	}
}
