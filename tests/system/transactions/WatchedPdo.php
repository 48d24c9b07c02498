<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use Closure;
use PDO;
use PDOStatement;

/** The worker's connection. It announces each call before it makes it. */
final class WatchedPdo extends PDO
{
	/** @var (Closure(string): void)|null */
	public static ?Closure $watcher = null;

	private bool $isCommitting = false;

	/** Whether commit() has failed, and has left the transaction open. */
	public function hasRefusedCommit(): bool
	{
		return $this->isCommitting && $this->inTransaction();
	}

	public function exec(string $statement): int|false
	{
		self::$watcher?->__invoke($statement);
		return parent::exec($statement);
	}

	/** Laravel's fence refuses a statement class of ours, so execute() cannot be watched. */
	public function prepare(string $query, array $options = []): PDOStatement|false
	{
		self::$watcher?->__invoke("prepare: $query");
		return parent::prepare($query, $options);
	}

	public function query(string $query, ?int $fetchMode = null, mixed ...$fetchModeArgs): PDOStatement|false
	{
		self::$watcher?->__invoke($query);
		return parent::query($query, $fetchMode, ...$fetchModeArgs);
	}

	public function beginTransaction(): bool
	{
		self::$watcher?->__invoke('beginTransaction()');
		$hasBegun = parent::beginTransaction();
		$this->isCommitting = false;
		return $hasBegun;
	}

	public function commit(): bool
	{
		self::$watcher?->__invoke('commit()');
		$this->isCommitting = true;
		return parent::commit();
	}

	public function rollBack(): bool
	{
		self::$watcher?->__invoke('rollBack()');
		return parent::rollBack();
	}
}
