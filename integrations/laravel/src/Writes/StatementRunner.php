<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Closure;
use PDOStatement;
use RedisLock\Pdo\Writes\FencedConnection;

/**
 * What a prepared statement needs from the PDO object that has prepared it.
 *
 * @internal
 */
interface StatementRunner
{
	public function session(): FencedConnection;

	/**
	 * As FencedConnection::statement().
	 *
	 * The closures must not hold the statement or the PDO object, because an exception's trace keeps them alive. A
	 * failed statement would then block SQLite's commits, and a session that Laravel has dropped would keep its locks.
	 *
	 * @template T
	 * @param Closure(?string=): T $run
	 * @param (Closure(T): T)|null $buffer
	 * @return T
	 */
	public function runFenced(string $sql, Closure $run, ?Closure $buffer = null): mixed;

	/** Whether this is the last statement that the server has answered without a buffer. */
	public function isStreaming(PDOStatement $statement): bool;

	public function setStreaming(?PDOStatement $statement): void;
}
