<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Dbal;

use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\API\ExceptionConverter;
use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware;
use Doctrine\DBAL\Driver\Middleware\AbstractDriverMiddleware;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Writes\DbalFence;
use ReflectionMethod;

/**
 * Passes each query and commit of Doctrine DBAL 3 and 4 through a checkpoint and the fence.
 *
 * @internal
 */
final class DbalMiddleware implements Middleware
{
	/** @var array{}|array{string, list<string>} the arguments of DbalFence */
	private array $fence = [];

	public function __construct(private readonly Checkpoints $checkpoints)
	{
	}

	/**
	 * Lets messages with fenceWrites fence the connection.
	 *
	 * @param list<string> $unfencedTables
	 */
	public function allowFencing(string $connection, array $unfencedTables): void
	{
		$this->fence = [$connection, $unfencedTables];
	}

	public function wrap(Driver $driver): Driver
	{
		return new class ($driver, $this->checkpoints, $this->fence) extends AbstractDriverMiddleware {
			/** @param array{}|array{string, list<string>} $fence */
			public function __construct(
				Driver $driver,
				private readonly Checkpoints $checkpoints,
				private readonly array $fence,
			) {
				parent::__construct($driver);
			}

			public function connect(#[\SensitiveParameter] array $params): Connection
			{
				$inner = parent::connect($params);
				$fence = new DbalFence($inner, ...$this->fence, params: $params);
				return (new ReflectionMethod(Connection::class, 'commit'))->hasReturnType()
					? new Dbal4Connection($inner, $this->checkpoints, $fence)
					: new Dbal3Connection($inner, $this->checkpoints, $fence);
			}

			public function getExceptionConverter(): ExceptionConverter
			{
				return new DbalExceptionConverter(parent::getExceptionConverter());
			}
		};
	}
}
