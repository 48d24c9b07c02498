<?php

declare(strict_types=1);

namespace RedisLock\Common\Console;

use RedisLock\Client;
use RedisLock\Internal;

/**
 * Reads the settings of a Client that the application has created itself.
 *
 * @internal
 */
final class ClientSettings
{
	/** Each setting of php.ini, with the name that it has in the constructor of a Client. */
	public const ARGUMENTS = [
		'prefix' => 'prefix',
		'connect_timeout' => 'connectTimeout',
		'timeout' => 'timeout',
		'retry_for' => 'retryFor',
		'persistent' => 'persistent',
	];

	/** @return array<string, string> "servers" and the settings of ARGUMENTS, as text. It is empty for a fake */
	public static function of(object $client): array
	{
		if (!$client instanceof Client) {
			return [];
		}
		$settings = Internal::settings($client);
		// Clients of the same servers get the same text, whatever the order of their quorum.
		$servers = preg_replace('~^localhost:~', '127.0.0.1:', $settings['servers']);
		sort($servers);
		return array_map(strval(...), ['servers' => implode(', ', $servers)] + $settings);
	}
}
