<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Frontends;

use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware\AbstractConnectionMiddleware;
use Doctrine\DBAL\Driver\Middleware\AbstractDriverMiddleware;
use Doctrine\DBAL\Driver\PDO;
use RedisLock\Tests\Transactions\Databases\Database;

/** DBAL's own driver, on a connection that the Database has made. */
final class DbalDriver extends AbstractDriverMiddleware
{
	public static Database $database;

	/** With another middleware between it and PDO, the fence commits in another way. */
	public static bool $hasMiddleware = false;

	public function __construct()
	{
		parent::__construct(match (self::$database->driver) {
			'pgsql' => new PDO\PgSQL\Driver(),
			'mysql' => new PDO\MySQL\Driver(),
			'sqlite' => new PDO\SQLite\Driver(),
		});
	}

	public function connect(array $params): Connection
	{
		$connection = new PDO\Connection(self::$database->connect());
		if (!self::$hasMiddleware) {
			return $connection;
		}
		return new class ($connection) extends AbstractConnectionMiddleware {
		};
	}
}
