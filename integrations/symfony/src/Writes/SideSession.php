<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Doctrine\DBAL\Connection;
use PDO;
use RedisLock\Pdo\FenceGuard;

/**
 * Opens a session for SuccessorCheck, which the application never sees.
 *
 * @internal
 */
final class SideSession
{
	/** @return array{PDO, string} the session, and the name of its fence table */
	public static function open(Connection $connection, string $name): array
	{
		$params = $connection->getParams();
		$params = ['persistent' => false] + ($params['primary'] ?? $params);
		unset($params['driverOptions'][PDO::ATTR_PERSISTENT]);
		$pdo = Databases::pdo($connection->getDriver()->connect($params), $name);
		if ($pdo->getAttribute(PDO::ATTR_DRIVER_NAME) === 'sqlite') {
			$pdo->setAttribute(PDO::ATTR_TIMEOUT, 0);
		}
		return [$pdo, FenceGuard::DEFAULT_TABLE];
	}
}
