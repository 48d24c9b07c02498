<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Promise;

use Closure;
use PDO;
use PDOException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Server;

/** Plain PHP that uses FenceGuard as the manual says: a claim, and a check in every transaction that writes. */
final class GuardedApplication implements Application
{
	private const FENCE = 7;

	private const SNAPSHOT_CONFLICT = 1020;

	private readonly PDO $judge;

	private ?PDO $pdo = null;

	private ?FenceGuard $guard = null;

	private SetUp $setUp;

	private int $level = 0;

	private string $insertId = '';

	public function __construct(private readonly Server $server)
	{
		$this->judge = $server->connect();
	}

	public function judge(): PDO
	{
		return $this->judge;
	}

	public function connect(SetUp $setUp): void
	{
		$this->pdo = new PDO($this->server->dsn, options: $setUp->pdoOptions());
		$setUp->applyTo($this->pdo);
		[$this->setUp, $this->level] = [$setUp, 0];
	}

	public function disconnect(): void
	{
		$this->pdo = $this->guard = null;
	}

	public function runJob(Closure $job, bool $isFenced): mixed
	{
		$this->guard = $isFenced ? new FenceGuard($this->pdo) : null;
		if ($this->setUp->needsCommit) {
			// Without autocommit, claim() takes the connection to be in a transaction.
			$this->transaction(fn () => null);
		} else {
			$this->guard?->claim('a', self::FENCE);
		}
		return $job();
	}

	public function refuses(string $setUp, string $program): bool
	{
		return false;
	}

	public function write(string $sql, array $values = []): int
	{
		return $this->checked(function () use ($sql, $values): int {
			$statement = $this->pdo->prepare($sql);
			if (!$statement->execute($values)) {
				throw new PDOException($statement->errorInfo()[2]);
			}
			if (str_contains($sql, 'notes')) {
				$this->insertId = $this->pdo->lastInsertId();
			}
			return $statement->rowCount();
		});
	}

	public function exec(string $sql): void
	{
		if (in_array($sql, ['BEGIN', 'START TRANSACTION', 'COMMIT']) || str_starts_with($sql, 'DROP')) {
			$this->pdo->exec($sql);
			$this->level = (int) in_array($sql, ['BEGIN', 'START TRANSACTION']);
			try {
				if ($this->level === 1) {
					$this->guard?->check('a', self::FENCE);
				}
			} catch (StaleFenceException $stale) {
				$this->pdo->exec('ROLLBACK');
				throw $stale;
			}
		} else {
			$this->checked(fn () => $this->pdo->exec($sql));
		}
	}

	public function rows(string $sql): array
	{
		$read = fn () => $this->pdo->query($sql)->fetchAll(PDO::FETCH_ASSOC);
		return str_starts_with($sql, 'SELECT') ? $read() : $this->checked($read);
	}

	public function cursor(string $sql): iterable
	{
		return $this->pdo->query($sql, PDO::FETCH_ASSOC);
	}

	public function transaction(Closure $work): mixed
	{
		// In SQL, because PDO's own methods do not work with some of MySQL's settings.
		[$begin, $commit, $rollBack] = match (true) {
			$this->level > 0 => ['SAVEPOINT nested', 'RELEASE SAVEPOINT nested', 'ROLLBACK TO nested'],
			$this->server->driver === 'mysql' =>
				['START TRANSACTION', 'COMMIT AND NO CHAIN NO RELEASE', 'ROLLBACK AND NO CHAIN NO RELEASE'],
			default => ['BEGIN', 'COMMIT', 'ROLLBACK'],
		};
		$this->pdo->exec($begin);
		$this->level++;
		$end = $rollBack;
		try {
			$this->guard?->check('a', self::FENCE);
			$result = $work();
			$end = $commit;
			return $result;
		} finally {
			$this->level--;
			$this->pdo->exec($end);
		}
	}

	public function once(string $id, Closure $callback): void
	{
		// The callback's statements need no transaction and no check of their own.
		$this->level++;
		try {
			if ($this->guard === null) {
				$callback();
			} else {
				$this->guard->once('a', self::FENCE, $id, $callback);
			}
		} catch (PDOException $problem) {
			if (($problem->errorInfo[1] ?? null) !== self::SNAPSHOT_CONFLICT) {
				throw $problem;
			}
			// Without autocommit, the program's read was part of this transaction. The manual says to try again.
			$this->pdo->exec('ROLLBACK');
			$this->guard->once('a', self::FENCE, $id, $callback);
		} finally {
			$this->level--;
		}
	}

	public function lastInsertId(): string
	{
		return $this->insertId;
	}

	public function pdo(): PDO
	{
		return $this->pdo;
	}

	private function checked(Closure $write): mixed
	{
		return $this->level > 0 ? $write() : $this->transaction($write);
	}
}
