<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint;

use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware\AbstractConnectionMiddleware;
use Doctrine\DBAL\Driver\Middleware\AbstractStatementMiddleware;
use Doctrine\DBAL\Driver\Result;
use Doctrine\DBAL\Driver\Statement;

/**
 * Transaction control is never a checkpoint. DBAL changes its nesting level even if such a call throws, and would then
 * disagree with the database about the open transaction.
 *
 * @internal
 */
final class DbalConnection extends AbstractConnectionMiddleware
{
	public function __construct(Connection $connection, private readonly Checkpoints $checkpoints)
	{
		parent::__construct($connection);
	}

	public function prepare(string $sql): Statement
	{
		return new class (parent::prepare($sql), $this->checkpoints) extends AbstractStatementMiddleware {
			public function __construct(Statement $statement, private readonly Checkpoints $checkpoints)
			{
				parent::__construct($statement);
			}

			/** @param mixed $params only in DBAL 3 */
			public function execute(mixed $params = null): Result
			{
				$this->checkpoints->check();
				return parent::execute(...func_get_args());
			}
		};
	}

	public function query(string $sql): Result
	{
		$this->checkBefore($sql);
		return parent::query($sql);
	}

	public function exec(string $sql): int
	{
		$this->checkBefore($sql);
		return (int) parent::exec($sql);
	}

	private function checkBefore(string $sql): void
	{
		if (preg_match('/^\s*(SAVEPOINT|SAVE|RELEASE|ROLLBACK|COMMIT)\b/i', $sql) !== 1) {
			$this->checkpoints->check();
		}
	}
}
