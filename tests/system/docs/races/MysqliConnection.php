<?php

declare(strict_types=1);

namespace RedisLock\Tests\Races;

use Closure;
use mysqli;
use mysqli_result;

/** A real mysqli connection that lets the test stop its process before each statement, and after a commit. */
final class MysqliConnection extends mysqli
{
	/** @param Closure(string): void $stop is told where the process is */
	public function __construct(string $dsn, bool $waitsForRows, private readonly Closure $stop)
	{
		parse_str(strtr(substr($dsn, strlen('mysql:')), ';', '&'), $parts);
		parent::__construct('localhost', $parts['user'], '', $parts['dbname'], 0, $parts['unix_socket']);
		// Only one process runs at a time, so a wait for the other's transaction could never end.
		if (!$waitsForRows) {
			$this->query('SET innodb_lock_wait_timeout = 0');
		}
	}

	/** There is no stop afterwards, because hasTransaction() would replace the statement's affected_rows. */
	public function execute_query(string $query, ?array $params = null): mysqli_result|bool // phpcs:ignore PSR1.Methods
	{
		($this->stop)("before $query");
		return parent::execute_query($query, $params);
	}

	public function commit(int $flags = 0, ?string $name = null): bool
	{
		($this->stop)('before COMMIT');
		$result = parent::commit($flags, $name);
		($this->stop)('after COMMIT');
		return $result;
	}

	public function hasTransaction(): bool
	{
		// A savepoint only outlives its statement inside a transaction. MySQL has no variable that says so.
		$this->query('SAVEPOINT probe');
		try {
			return $this->query('RELEASE SAVEPOINT probe');
		} catch (\mysqli_sql_exception) {
			return false;
		}
	}
}
