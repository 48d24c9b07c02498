<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint;

use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware;
use Doctrine\DBAL\Driver\Middleware\AbstractDriverMiddleware;

/** Puts a checkpoint before each query of Doctrine DBAL 3 and 4. */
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
				return new DbalConnection(parent::connect($params), $this->checkpoints);
			}
		};
	}
}
