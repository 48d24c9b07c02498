<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Frontends;

use ArrayObject;
use Closure;
use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Exception\RetryableException;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Once;
use RedisLock\Tests\Transactions\Databases\Database;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Worker;
use Throwable;

/** Synchronous messages with fenceWrites. The lock is that of an application's tests, so there is no Redis. */
final class Dbal implements Frontend
{
	private readonly Connection $db;

	private readonly MessageBusInterface $bus;

	private readonly Once $once;

	private readonly EventDispatcherInterface $events;

	private ?MessageLock $lock = null;

	/** A job is running without a lock. */
	private bool $isInControl = false;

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
			$this->isInControl = true;
			try {
				$body();
			} catch (Throwable $problem) {
				// Wrap it, as the bus does for any handler.
				throw new HandlerFailedException(new Envelope(new ArrayObject()), [$problem]);
			} finally {
				$this->isInControl = false;
			}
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

	public function retriedTransaction(Closure $body): void
	{
		try {
			$this->transaction($body);
		} catch (RetryableException $problem) {
			// The variable keeps the exception alive during the second attempt, as in most loops.
			$this->transaction($body);
		}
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

	public function convertsErrorOfOnce(string $id): bool
	{
		return !$this->isInControl || $id === 'c';
	}

	public function reconnect(): void
	{
		$this->db->close();
	}

	public function betweenJobs(): void
	{
		$this->events->dispatch(new WorkerRunningEvent(new Worker([], $this->bus), false));
	}

	public function level(): int
	{
		return $this->db->getTransactionNestingLevel();
	}

	public function errorInfo(): ?array
	{
		// DBAL only reports errors through its exceptions.
		return null;
	}

	public function lastInsertId(): string
	{
		return (string) $this->db->lastInsertId();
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
