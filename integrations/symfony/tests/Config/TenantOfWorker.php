<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config;

use Closure;
use RedisLock\Client;
use Symfony\Component\DependencyInjection\EnvVarProcessorInterface;

/** The worker of one tenant's queue, which only enters that tenant when a message arrives. */
final class TenantOfWorker implements EnvVarProcessorInterface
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

	public function getEnv(string $prefix, string $name, Closure $getEnv): string
	{
		return "$this->name:";
	}

	public static function getProvidedTypes(): array
	{
		return ['tenant' => 'string'];
	}
}
