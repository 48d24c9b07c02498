<?php

declare(strict_types=1);

namespace RedisLock\Common\Console;

use RedisLock\Client;

/**
 * Reads the settings of a Client that the application has created itself. A Client only shows them to print_r().
 *
 * @internal
 */
final class ClientSettings
{
	/** Each setting of php.ini, with the name that it has in the constructor and in the dump of a Client. */
	public const ARGUMENTS = [
		'prefix' => 'prefix',
		'connect_timeout' => 'connectTimeout',
		'timeout' => 'timeout',
		'retry_for' => 'retryFor',
		'persistent' => 'persistent',
	];

	/**
	 * @return array<string, string> "servers" and the settings of ARGUMENTS, as PHP prints them. The array is empty for
	 *         the polyfill and for a fake, which show no settings
	 */
	public static function of(object $client): array
	{
		$dump = $client instanceof Client ? print_r($client, true) : '';
		$values = [];
		foreach (self::ARGUMENTS as $name => $field) {
			if (preg_match("~^    \[$field\] => (.*)$~m", $dump, $match) === 1) {
				$values[$name] = $match[1];
			}
		}
		return $values === [] ? [] : ['servers' => self::servers($dump)] + $values;
	}

	/** Clients of the same servers get the same text, whatever their logins and the order of their quorum. */
	private static function servers(string $dump): string
	{
		preg_match_all('~\[\d+\] => \w+://(?:[^/\n]*@)?(.*)~', $dump, $matches);
		$servers = preg_replace('~^localhost:~', '127.0.0.1:', $matches[1]);
		sort($servers);
		return implode(', ', $servers);
	}
}
