<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Closure;
use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware\AbstractConnectionMiddleware;
use Doctrine\DBAL\Driver\Middleware\AbstractStatementMiddleware;
use Doctrine\DBAL\Driver\PDO\Exception as DriverException;
use Doctrine\DBAL\Driver\Result;
use Doctrine\DBAL\Driver\Statement;
use PDOException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Writes\FencedConnection;
use RedisLock\Pdo\Writes\FenceTable;
use RedisLock\Pdo\Writes\ReturnedRows;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Symfony\Checkpoint\CommitRefusedException;

/**
 * Passes a connection's calls through a FencedConnection, from the first message with fenceWrites on.
 *
 * @internal
 */
abstract class DbalConnection extends AbstractConnectionMiddleware
{
	protected ?FencedConnection $fenced = null;

	/** @param list<string> $unfencedTables */
	public function __construct(Connection $inner, private readonly string $name, private readonly array $unfencedTables)
	{
		parent::__construct($inner);
	}

	public function prepare(string $sql): Statement
	{
		$around = fn (Closure $execute): Result => $this->statement($sql, $execute, $this->buffer(...));
		return new class (parent::prepare($sql), $around) extends AbstractStatementMiddleware {
			public function __construct(Statement $statement, private readonly Closure $around)
			{
				parent::__construct($statement);
			}

			/** @param mixed $params only in DBAL 3 */
			public function execute(mixed $params = null): Result
			{
				$arguments = func_get_args();
				return ($this->around)(fn (): Result => parent::execute(...$arguments));
			}
		};
	}

	public function query(string $sql): Result
	{
		return $this->statement($sql, fn (): Result => parent::query($sql), $this->buffer(...));
	}

	public function exec(string $sql): int
	{
		return (int) $this->statement($sql, fn (): int|string => parent::exec($sql), null);
	}

	/** @param 'begin'|'commit'|'rollBack' $method of FencedConnection */
	protected function control(string $method, Closure $inner): bool
	{
		// DBAL 3 answers with a bool, and DBAL 4 with nothing.
		$run = static fn (): bool => $inner() ?? true;
		try {
			return $this->through($run, static fn (FencedConnection $fenced): bool => $fenced->$method($run));
		} catch (StaleFenceException $stale) {
			throw new CommitRefusedException("Rolled back instead of committing. {$stale->getMessage()}", 0, $stale);
		}
	}

	private function statement(string $sql, Closure $run, ?Closure $buffer): mixed
	{
		return $this->through($run, static fn (FencedConnection $fenced) => $fenced->statement($sql, $run, $buffer));
	}

	private function through(Closure $unfenced, Closure $fenced): mixed
	{
		if ($this->fenced === null && Scope::claimsOn($this->name) === []) {
			return $unfenced();
		}
		$tables = $this->unfencedTables;
		$this->fenced ??= new FencedConnection(
			new FenceTable(Databases::pdo($this, $this->name), FenceGuard::DEFAULT_TABLE, Databases::HOW_TO_CREATE),
			$this->name,
			static fn (string $table): bool => in_array($table, $tables, true),
		);
		try {
			return $fenced($this->fenced);
		} catch (PDOException $problem) {
			// DBAL recognizes a deadlock or a lost connection only in its own exceptions.
			throw DriverException::new($problem);
		}
	}

	private function buffer(Result $result): Result
	{
		$columns = $result->columnCount();
		$rows = $columns > 0 ? $result->fetchAllAssociative() : [];
		return $rows === [] ? $result : parent::query(ReturnedRows::query($rows, $columns));
	}
}
