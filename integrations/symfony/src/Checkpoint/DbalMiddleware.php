<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint;

use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\API\ExceptionConverter;
use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware;
use Doctrine\DBAL\Driver\Middleware\AbstractDriverMiddleware;
use ReflectionMethod;

/** Puts a checkpoint before each query and commit of Doctrine DBAL 3 and 4. */
final class DbalMiddleware implements Middleware
{
	public function __construct(private readonly Checkpoints $checkpoints)
	{
	}

	public function wrap(Driver $driver): Driver
	{
		return new class ($driver, $this->checkpoints) extends AbstractDriverMiddleware {
			public function __construct(Driver $driver, private readonly Checkpoints $checkpoints)
			{
				parent::__construct($driver);
			}

			public function connect(#[\SensitiveParameter] array $params): Connection
			{
				return (new ReflectionMethod(Connection::class, 'commit'))->hasReturnType()
					? new Dbal4Connection(parent::connect($params), $this->checkpoints)
					: new Dbal3Connection(parent::connect($params), $this->checkpoints);
			}

			public function getExceptionConverter(): ExceptionConverter
			{
				return new DbalExceptionConverter(parent::getExceptionConverter());
			}
		};
	}
}
