<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Illuminate\Database\ConfigurationUrlParser;
use Illuminate\Support\Facades\Config;
use PDO;
use RedisLock\Laravel\Support\DatabaseConnections;

/**
 * Opens a session for SuccessorCheck, which the application never sees. Connecting the application's own connection
 * would tie the job to the current settings, although it may still choose a tenant.
 *
 * @internal
 */
final class SideSession
{
	/** @return array{PDO, string} the session, and the name of its fence table */
	public static function open(string $name): array
	{
		$open = DatabaseConnections::open()[$name] ?? null;
		$settings = Config::get('database.connections')[$name] ?? $open?->getConfig() ?? [];
		$settings = (new ConfigurationUrlParser())->parseConfiguration($settings);
		$settings['options'] = [PDO::ATTR_PERSISTENT => false] + ($settings['options'] ?? []);
		unset($settings['write']['options'][PDO::ATTR_PERSISTENT]);
		if (($settings['driver'] ?? null) === 'sqlite') {
			$settings['options'][PDO::ATTR_TIMEOUT] = 0;
			unset($settings['busy_timeout']);
		}
		$db = app('db.factory')->make($settings, $name);
		return [$db->getPdo(), Databases::fenceTable($open ?? $db)];
	}
}
