<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Stop;

use Psr\Cache\CacheItemPoolInterface;

/** A service of the application. It asks for its first dependency by an interface. */
final class Injected
{
	/** @var list<object> */
	public readonly array $services;

	public function __construct(CacheItemPoolInterface $pool, object ...$others)
	{
		$this->services = [$pool, ...array_values($others)];
	}
}
