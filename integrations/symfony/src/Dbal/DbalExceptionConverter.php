<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Dbal;

use Doctrine\DBAL\Driver\API\ExceptionConverter;
use Doctrine\DBAL\Driver\Exception;
use Doctrine\DBAL\Exception\DriverException;
use Doctrine\DBAL\Exception\TransactionRolledBack;
use Doctrine\DBAL\Query;
use RedisLock\Symfony\Writes\CommitRefusedException;

/**
 * Tells DBAL that a refused commit has rolled back. Otherwise transactional() tries again and hides the cause.
 *
 * @internal
 */
final class DbalExceptionConverter implements ExceptionConverter
{
	public function __construct(private readonly ExceptionConverter $converter)
	{
	}

	public function convert(Exception $exception, ?Query $query): DriverException
	{
		return $exception instanceof CommitRefusedException && class_exists(TransactionRolledBack::class)
			? new TransactionRolledBack($exception, $query)
			: $this->converter->convert($exception, $query);
	}
}
