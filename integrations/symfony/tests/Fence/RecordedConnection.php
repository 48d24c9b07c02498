<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence;

use Doctrine\DBAL\Configuration;
use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\Middleware\AbstractDriverMiddleware;
use Doctrine\DBAL\DriverManager;
use RedisLock\Pdo\Tests\Support\RecordingPdo;

/** A wrapper_class that puts a RecordingPdo below all middleware. */
final class RecordedConnection extends Connection
{
	public function __construct(array $params, Driver $driver, Configuration $config, mixed ...$more)
	{
		require_once __DIR__ . '/../../../pdo/tests/Support/RecordingPdo.php';
		$bare = DriverManager::getConnection(['driver' => $params['driver']])->getDriver();
		$driver = new class ($bare) extends AbstractDriverMiddleware {
			public function connect(array $params): Driver\Connection
			{
				$driver = substr($params['driver'], strlen('pdo_'));
				$place = array_intersect_key($params, array_flip(['host', 'unix_socket', 'dbname', 'user']));
				$dsn = $params['path'] ?? urldecode(http_build_query($place, arg_separator: ';'));
				return new Driver\PDO\Connection(new RecordingPdo("$driver:$dsn"));
			}
		};
		foreach ($config->getMiddlewares() as $middleware) {
			$driver = $middleware->wrap($driver);
		}
		parent::__construct($params, $driver, $config, ...$more);
	}
}
