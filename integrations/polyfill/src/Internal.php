<?php

declare(strict_types=1);

namespace RedisLock;

use RedisLock\Polyfill\Place;

/**
 * The methods of the extension's RedisLock\Internal that the Composer packages use. The other methods are left out,
 * because only the CLI calls them, and it needs the extension anyway.
 *
 * @internal
 */
final class Internal
{
	/**
	 * @return array{
	 *     servers: list<string>,
	 *     prefix: string,
	 *     connect_timeout: float,
	 *     timeout: float,
	 *     retry_for: float,
	 *     persistent: bool,
	 * }
	 */
	public static function settings(Client $client): array
	{
		$place = Place::of($client);
		return [
			'servers' => $place->hasServer ? [explode('://', $place->server->dsn->display, 2)[1]] : [],
			'prefix' => $place->prefix,
			'connect_timeout' => $place->server->connectTimeout,
			'timeout' => $place->server->timeout,
			'retry_for' => $place->retryFor,
			'persistent' => false,
		];
	}

	public static function refusal(Client $client): ?string
	{
		return Place::of($client)->server->refusal;
	}

	public static function abandon(Mutex $lock, float $minHold): bool
	{
		if (!$lock instanceof \RedisLock && !$lock instanceof Semaphore) {
			return false;
		}
		// Bind a closure to the lock to reach its private methods. The polyfill's class must have no public method that
		// the extension's class lacks.
		(function () use ($minHold): void {
			$this->setMinHold($minHold);
			$this->abandon();
			$this->isGivenUp = true;
		})->call($lock);
		return true;
	}
}
