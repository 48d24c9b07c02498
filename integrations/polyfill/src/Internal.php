<?php

declare(strict_types=1);

namespace RedisLock;

use RedisLock\Polyfill\Place;

/**
 * The part of the extension's class that the Composer packages use. The rest serves the CLI, which needs the extension.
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
		// Enter the lock's scope, because its class must have no public method that the extension's lacks.
		(function () use ($minHold): void {
			$this->setMinHold($minHold);
			$this->abandon();
			$this->isGivenUp = true;
		})->call($lock);
		return true;
	}
}
