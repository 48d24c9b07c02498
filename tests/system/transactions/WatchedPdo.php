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
		return parent::beginTransaction();
	}

	public function commit(): bool
	{
		self::$watcher?->__invoke('commit()');
		return parent::commit();
	}

	public function rollBack(): bool
	{
		self::$watcher?->__invoke('rollBack()');
		return parent::rollBack();
	}
}
