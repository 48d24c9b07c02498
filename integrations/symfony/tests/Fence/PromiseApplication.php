<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence;

use Closure;
use Doctrine\DBAL\Connection;
use PDO;
use RedisLock\Pdo\Tests\Promise\Application;
use RedisLock\Pdo\Tests\Promise\SetUp;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use ReflectionProperty;

require_once __DIR__ . '/../../../pdo/tests/Promise/load.php';

final class PromiseApplication implements Application
{
	private readonly Connection $db;

	private SetUp $setUp;

	public function __construct(private readonly Shop $shop)
	{
		$this->db = $shop->db;
		if (!$this->db->getNestTransactionsWithSavepoints()) {
			$this->db->setNestTransactionsWithSavepoints(true);
		}
		// The programs have a table "notes" of their own.
		$shop->dropTables('card_notes', 'notes');
	}

	public function judge(): PDO
	{
		return $this->shop->other;
	}

	public function connect(SetUp $setUp): void
	{
		$this->setUp = $setUp;
		// Compiling a container for each set-up would take much longer.
		$params = $this->db->getParams();
		$params['driverOptions'] = $setUp->pdoOptions();
		if ($setUp->hasReplica) {
			$params['primary']['driverOptions'] = $params['replica']['copy']['driverOptions'] = $setUp->pdoOptions();
		}
		(new ReflectionProperty(Connection::class, 'params'))->setValue($this->db, $params);
		$setUp->applyTo($this->pdo());
	}

	public function disconnect(): void
	{
		$this->db->close();
	}

	public function runJob(Closure $job, bool $isFenced): mixed
	{
		return $isFenced ? $this->shop->handle($job) : $job();
	}

	public function refuses(string $setUp, string $program): bool
	{
		return str_starts_with($setUp, 'unbuffered') && preg_match('/RETURNING|cursor/', $program) === 1;
	}

	public function write(string $sql, array $values = []): int
	{
		return (int) $this->db->executeStatement($sql, $values);
	}

	public function exec(string $sql): void
	{
		$this->db->executeStatement($sql);
	}

	public function rows(string $sql): array
	{
		return $this->db->fetchAllAssociative($sql);
	}

	public function cursor(string $sql): iterable
	{
		return $this->db->iterateAssociative($sql);
	}

	public function transaction(Closure $work): mixed
	{
		return $this->db->transactional($work);
	}

	public function once(string $id, Closure $callback): void
	{
		$lock = $this->shop->service(Checkpoints::class)->locks()[0] ?? null;
		if ($lock !== null) {
			$lock->once($id, $callback);
		} elseif ($this->setUp->needsCommit) {
			$this->transaction($callback);
		} else {
			$callback();
		}
	}

	public function lastInsertId(): string
	{
		return (string) $this->db->lastInsertId();
	}

	public function pdo(): PDO
	{
		return $this->db->getNativeConnection();
	}
}
