<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Promise;

use Closure;
use PDO;

/** Laravel, Doctrine or plain PDO, as the programs use them. Its lock is "a", and its table "audit" is exempt. */
interface Application
{
	/** Another connection to the same database. */
	public function judge(): PDO;

	/** Opens a new connection, and closes the previous one. */
	public function connect(SetUp $setUp): void;

	public function disconnect(): void;

	public function runJob(Closure $job, bool $isFenced): mixed;

	/** Whether CannotFenceException is the documented answer. */
	public function refuses(string $setUp, string $program): bool;

	/** Sends a prepared statement, and returns its number of rows. */
	public function write(string $sql, array $values = []): int;

	public function exec(string $sql): void;

	/** @return list<array<string, mixed>> the rows of a statement that may write */
	public function rows(string $sql): array;

	/** @return iterable<array<string, mixed>> from the replica, if there is one */
	public function cursor(string $sql): iterable;

	public function transaction(Closure $work): mixed;

	/** Without a lock it only calls the callback, or begins a transaction if the program must commit by itself. */
	public function once(string $id, Closure $callback): void;

	public function lastInsertId(): string;

	public function pdo(): PDO;
}
