<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

use PDO;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Sql\Sql;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Table\RawConnection;
use RedisLock\Pdo\Tests\Support\Server;

/** The tables that all sequences of a set-up share, and what other processes see and do there. */
final class Database
{
	/** One process cannot wait for itself, so a procedure gives the client what it would see after a deadlock. */
	public const SIMULATE_DEADLOCK = 'CALL deadlock()';

	/** A second session, which only sees what has committed, and never waits for a lock. */
	public readonly RawConnection $other;

	public readonly SessionPool $sessions;

	private readonly Server $server;

	private readonly PDO $otherPdo;

	private int $firstRow = 0;

	public function __construct(public readonly SetUp $setUp)
	{
		$this->server = Server::fresh($setUp->driver);
		$this->otherPdo = $this->server->connect();
		$this->other = new RawConnection($this->otherPdo, FenceGuard::DEFAULT_TABLE, '');
		$this->sessions = new SessionPool($setUp, $this->server, $this->otherPdo);
		$deferred = 'CREATE TABLE extra (id INT REFERENCES writes DEFERRABLE INITIALLY DEFERRED)';
		$this->otherPdo->exec(match ($setUp->driver) {
			'sqlite' => "PRAGMA busy_timeout = 0; PRAGMA synchronous = OFF; $deferred",
			'pgsql' => $deferred,
			'mysql' => 'SET innodb_lock_wait_timeout = 0; CREATE PROCEDURE deadlock() '
				. "BEGIN ROLLBACK; SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213; END",
		});
		$this->other->send([$this->other->dialect->upsert('a', 1), $this->other->dialect->upsert('b', 1)]);
	}

	/** Returns the first of a hundred row IDs that no earlier sequence has used, so that nothing has to be deleted. */
	public function reserveRows(): int
	{
		return $this->firstRow += 100;
	}

	/** @return list<int> the positions of the steps whose rows this session sees */
	public function visibleRows(PDO $pdo, int $firstRow): array
	{
		return array_column(Sql::rows($pdo, "SELECT id - $firstRow FROM writes WHERE id >= $firstRow ORDER BY id"), 0);
	}

	/** @return list<int> as visibleRows() */
	public function committedRows(int $firstRow): array
	{
		return $this->visibleRows($this->otherPdo, $firstRow);
	}

	/** Records the next fencing token, or throws if the row is locked. */
	public function overtake(Claim $claim): void
	{
		// Use NOWAIT, because MySQL's shortest lock timeout is a second.
		$lock = "FROM redislock_fences WHERE resource = '$claim->resource' FOR UPDATE NOWAIT";
		$upsert = $this->other->dialect->upsert($claim->resource, $claim->fence + 1);
		$this->other->send(match ($this->setUp->driver) {
			'sqlite' => [$upsert],
			'pgsql' => ["SELECT $lock", $upsert],
			'mysql' => ["SELECT COUNT(*) INTO @n $lock", $upsert],
		});
	}

	public function close(): void
	{
		$drop = $this->setUp->driver === 'mysql' ? 'DROP PROCEDURE deadlock' : 'DROP TABLE extra';
		$this->server->connect()->exec($drop);
	}
}
