<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\API\ExceptionConverter;
use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware;
use Doctrine\DBAL\Driver\Middleware\AbstractDriverMiddleware;
use RedisLock\Symfony\Checkpoint\DbalExceptionConverter;
use ReflectionMethod;

/**
 * Lets fenceWrites see the statements of one connection. It must be the innermost middleware: it sends a checked
 * COMMIT to PDO itself, which a middleware below it would miss.
 *
 * @internal
 */
final class DbalMiddleware implements Middleware
{
	/** @param list<string> $unfencedTables */
	public function __construct(private readonly string $connection, private readonly array $unfencedTables)
	{
	}

	public function wrap(Driver $driver): Driver
	{
		return new class ($driver, $this->connection, $this->unfencedTables) extends AbstractDriverMiddleware {
			/** @param list<string> $unfenced */
			public function __construct(Driver $driver, private readonly string $name, private readonly array $unfenced)
			{
				parent::__construct($driver);
			}

			public function connect(#[\SensitiveParameter] array $params): Connection
			{
				return (new ReflectionMethod(Connection::class, 'commit'))->hasReturnType()
					? new Dbal4Connection(parent::connect($params), $this->name, $this->unfenced)
					: new Dbal3Connection(parent::connect($params), $this->name, $this->unfenced);
			}

			public function getExceptionConverter(): ExceptionConverter
			{
				return new DbalExceptionConverter(parent::getExceptionConverter());
			}
		};
	}
}
