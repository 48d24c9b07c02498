<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config;

use RedisLock\Client;

/** The worker of one tenant's queue, which only enters that tenant when a message arrives. */
final class TenantOfWorker
{
	private string $name = 'central';

	public function enter(): void
	{
		$this->name = 'acme';
	}

	public function client(string $dsn): Client
	{
		return new Client($dsn, "$this->name:");
	}
}
