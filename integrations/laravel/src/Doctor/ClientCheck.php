<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Doctor;

use RedisLock\Client;
use RedisLock\Common\Console\ClientSettings;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Cache\LockStores;

/**
 * The CLI uses the locks of the cache store, so it does not exclude code that uses a Client of its own.
 *
 * @internal
 */
final class ClientCheck
{
	/** @return list<Report> */
	public static function findings(LockStores $stores): array
	{
		$own = ClientSettings::of(app(Client::class));
		$ours = ClientSettings::of($stores->get()->client());
		if ($own === [] || $ours === []) {
			return [];
		}
		return $own['servers'] === $ours['servers'] && $own['prefix'] === $ours['prefix'] ? [] : [new Report(
			$own['prefix'] === $ours['prefix'] ? 'servers-differ' : 'prefix-differs',
			'The application\'s own binding of RedisLock\Client is ignored by "artisan redislock" and by Fenced, which '
				. 'use the servers and the prefix of the cache store, so the same name is a different lock there',
			'Pass --servers and --prefix to the command to reach the locks of that client, or stop all processes that '
				. 'use it and then remove the binding.',
		)];
	}
}
