<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use InvalidArgumentException;
use RedisLock\Client;
use RedisLock\Internal;

/**
 * Tells a tenant's key prefix from the application's own, if the application's code chooses the prefix of its Client.
 * A prefix from the configuration says nothing about whose data a handler changes.
 *
 * @internal
 */
final class Tenants
{
	/** @var list<string|null>|null */
	private ?array $configured = null;

	public function __construct(private readonly Settings $settings)
	{
	}

	/** Returns null for work without a tenant, which is everybody's rival. */
	public function of(Client $client): ?string
	{
		$prefix = Internal::settings($client)['prefix'];
		$this->configured ??= [$this->bundlePrefix(), (new Prefix(true))->get()];
		return in_array($prefix, $this->configured, true) ? null : $prefix;
	}

	private function bundlePrefix(): ?string
	{
		try {
			return (new Prefix(true, $this->settings->dsn(), $this->settings->get('prefix')))->get();
		} catch (InvalidArgumentException) {
			// The application's own client does not need a valid redislock.dsn.
			return null;
		}
	}
}
