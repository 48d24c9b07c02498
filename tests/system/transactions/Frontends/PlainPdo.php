<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Frontends;

use Closure;
use PDO;
use PDOException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Tests\Transactions\Databases\Database;
use Throwable;
use WeakMap;

/** FenceGuard, used as docs/pdo/reference.md says: a transaction checks before its first read or write. */
final class PlainPdo implements Frontend
{
	private ?PDO $pdo = null;

	private FenceGuard $guard;

	/** null: no job holds the lock. */
	private ?int $fence = null;

	private int $level = 0;

	/** @var WeakMap<Throwable, true> what set() has thrown */
	private WeakMap $ownFailures;

	public function __construct(private readonly Database $database)
	{
		$this->ownFailures = new WeakMap();
		$this->reset();
	}

	public function job(Closure $body, bool $isLocked): void
	{
		$this->fence = $isLocked ? (int) (microtime(true) * 1e6) : null;
		try {
			if ($isLocked && $this->level === 0) {
				$this->guard->claim(Database::LOCK, $this->fence);
			} else {
				$this->check();
			}
			$body();
		} finally {
			$this->fence = null;
		}
	}

	public function write(string $sql, bool $isPrepared = true): int
	{
		if ($this->level > 0) {
			return $isPrepared ? $this->pdo()->query($sql)->rowCount() : $this->pdo()->exec($sql);
		}
		$this->transaction(function () use ($sql, $isPrepared, &$rows): void {
			$rows = $this->write($sql, $isPrepared);
		});
		return $rows;
	}

	public function set(string $sql): void
	{
		try {
			$this->pdo()->exec($sql);
		} catch (PDOException $problem) {
			$this->ownFailures[$problem] = true;
			throw $problem;
		}
	}

	/**
	 * Whether this is the guard's refusal. The program's own SQL wraps it by failing in a `finally`, but the guard must
	 * not wrap it, because an application's `catch` would then miss it.
	 */
	public function isRefusal(?Throwable $problem): bool
	{
		while ($problem !== null && isset($this->ownFailures[$problem])) {
			$problem = $problem->getPrevious();
		}
		return $problem instanceof StaleFenceException;
	}

	public function read(string $sql): array
	{
		return $this->pdo()->query($sql)->fetchAll(PDO::FETCH_NUM)[0];
	}

	public function transaction(Closure $body): void
	{
		$level = $this->level;
		$this->begin();
		try {
			$body();
			$this->commit();
		} catch (Throwable $problem) {
			$this->level = $level + 1;
			try {
				$this->rollBack();
			} catch (PDOException) {
				// The server has ended the transaction.
			}
			throw $problem;
		}
	}

	public function retriedTransaction(Closure $body): void
	{
		try {
			$this->transaction($body);
		} catch (PDOException $problem) {
			if (preg_match('/deadlock|lock (wait )?timeout|is locked/i', $problem->getMessage()) !== 1) {
				throw $problem;
			}
			$this->transaction($body);
		}
	}

	public function fencedTransaction(Closure $body): void
	{
		$this->transaction($body);
	}

	public function begin(): void
	{
		$this->set($this->level === 0 ? 'BEGIN' : "SAVEPOINT level$this->level");
		if ($this->level === 0) {
			try {
				$this->check();
			} catch (Throwable $problem) {
				$this->set('ROLLBACK');
				throw $problem;
			}
		}
		$this->level++;
	}

	public function commit(): void
	{
		$this->set(--$this->level === 0 ? 'COMMIT' : "RELEASE SAVEPOINT level$this->level");
	}

	public function rollBack(): void
	{
		$this->set(--$this->level === 0 ? 'ROLLBACK' : "ROLLBACK TO level$this->level");
	}

	public function emptySavepoint(): void
	{
	}

	public function once(string $id, Closure $callback): bool
	{
		$level = $this->level++;
		try {
			return $this->guard->once(Database::LOCK, $this->fence, $id, $callback);
		} finally {
			$this->level = $level;
		}
	}

	public function convertsErrorOfOnce(string $id): bool
	{
		return false;
	}

	public function reconnect(): void
	{
		if ($this->level === 0) {
			$this->pdo = null;
		}
	}

	public function betweenJobs(): void
	{
	}

	public function level(): int
	{
		return $this->level;
	}

	public function errorInfo(): ?array
	{
		return $this->pdo?->errorInfo();
	}

	public function lastInsertId(): string
	{
		return $this->pdo()->lastInsertId();
	}

	public function state(): array
	{
		return ['level' => $this->level, 'inTransaction' => $this->pdo()->inTransaction()];
	}

	public function reset(): void
	{
		[$this->pdo, $this->level] = [null, 0];
		$this->guard = new FenceGuard($this->pdo(...));
	}

	private function pdo(): PDO
	{
		return $this->pdo ??= $this->database->connect();
	}

	private function check(): void
	{
		if ($this->fence !== null) {
			$this->guard->check(Database::LOCK, $this->fence);
		}
	}
}
