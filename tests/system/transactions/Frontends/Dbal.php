<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Frontends;

use ArrayObject;
use Closure;
use Doctrine\DBAL\Connection;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Once;
use RedisLock\Tests\Transactions\Databases\Database;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Worker;

/** Synchronous messages with fenceWrites. The lock is that of an application's tests, so there is no Redis. */
final class Dbal implements Frontend
{
	private readonly Connection $db;

	private readonly MessageBusInterface $bus;

	private readonly Once $once;

	private readonly EventDispatcherInterface $events;

	private ?MessageLock $lock = null;

	public function __construct(Database $database, string $folder)
	{
		DbalDriver::$database = $database;
		$kernel = new DbalKernel($folder);
		$kernel->boot();
		$this->db = $kernel->getContainer()->get('doctrine')->getConnection();
		$this->db->setNestTransactionsWithSavepoints(true);
		$this->bus = $kernel->getContainer()->get('bus');
		$this->once = $kernel->getContainer()->get('once');
		$this->events = $kernel->getContainer()->get('event_dispatcher');
	}

	public function useMiddleware(bool $isWanted): void
	{
		if (DbalDriver::$hasMiddleware !== $isWanted) {
			DbalDriver::$hasMiddleware = $isWanted;
			$this->reset();
		}
	}

	public function job(Closure $body, bool $isLocked): void
	{
		if (!$isLocked) {
			$body();
			return;
		}
		$message = new ArrayObject(['body' => function (MessageLock $lock) use ($body): void {
			$this->lock = $lock;
			$body();
		}]);
		try {
			$this->bus->dispatch($message, [new LockStamp(Database::LOCK, ttl: 3600, fenceWrites: true)]);
		} finally {
			$this->lock = null;
		}
	}

	public function write(string $sql, bool $isPrepared = true): int
	{
		return (int) ($isPrepared ? $this->db->prepare($sql)->executeStatement() : $this->db->executeStatement($sql));
	}

	public function set(string $sql): void
	{
		$this->db->executeStatement($sql);
	}

	public function read(string $sql): array
	{
		return $this->db->fetchAllNumeric($sql)[0];
	}

	public function transaction(Closure $body): void
	{
		$this->db->transactional($body);
	}

	public function fencedTransaction(Closure $body): void
	{
		$this->transaction($body);
	}

	public function begin(): void
	{
		$this->db->beginTransaction();
	}

	public function commit(): void
	{
		$this->db->commit();
	}

	public function rollBack(): void
	{
		$this->db->rollBack();
	}

	public function emptySavepoint(): void
	{
	}

	public function once(string $id, Closure $callback): bool
	{
		// In a handler, both calls must do the same.
		return $this->lock === null || $id === 'c'
			? $this->once->run($id, $callback)
			: $this->lock->once($id, $callback);
	}

	public function reconnect(): void
	{
		$this->db->close();
	}

	public function betweenJobs(): void
	{
		$this->events->dispatch(new WorkerRunningEvent(new Worker([], $this->bus), false));
	}

	public function state(): array
	{
		return [
			'level' => $this->db->getTransactionNestingLevel(),
			'inTransaction' => $this->db->getNativeConnection()->inTransaction(),
		];
	}

	public function reset(): void
	{
		$this->db->close();
		// Only a rollback clears DBAL's rollback-only flag.
		$this->db->beginTransaction();
		$this->db->rollBack();
	}
}
