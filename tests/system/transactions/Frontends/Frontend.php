<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Frontends;

use Closure;

/** One way to use a database and redislock, through public calls alone. It keeps its connection, as a worker does. */
interface Frontend
{
	/** Runs the body as a job: under the lock with its writes fenced, or without any lock. */
	public function job(Closure $body, bool $isLocked): void;

	/** @return int the number of changed rows */
	public function write(string $sql, bool $isPrepared = true): int;

	/** Sends a statement that changes the session. */
	public function set(string $sql): void;

	/** @return list<mixed> the first row */
	public function read(string $sql): array;

	public function transaction(Closure $body): void;

	/** Runs the transaction once more after a deadlock, a lock timeout or a busy commit. */
	public function retriedTransaction(Closure $body): void;

	/** Laravel's method of that name. Elsewhere it is transaction(). */
	public function fencedTransaction(Closure $body): void;

	public function begin(): void;

	public function commit(): void;

	public function rollBack(): void;

	/** For the control's once(), which must undo a failed callback even where transaction() would not. */
	public function emptySavepoint(): void;

	public function once(string $id, Closure $callback): bool;

	/** Whether once() throws the framework's exception if it cannot insert this id, and not that of PDO. */
	public function convertsErrorOfOnce(string $id): bool;

	public function reconnect(): void;

	/** Sends the event that a worker has between two jobs. After a refusal, redislock then closes the connection. */
	public function betweenJobs(): void;

	/** The number of open transactions, as the client counts them. */
	public function level(): int;

	/** @return array<int, mixed>|null that of PDO; null: there is none to ask */
	public function errorInfo(): ?array;

	public function lastInsertId(): string;

	/** @return array<string, mixed> what the client believes of its connection. It sends nothing */
	public function state(): array;

	/** Forgets the connection, as a new worker would. */
	public function reset(): void;
}
