<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Illuminate\Bus\DatabaseBatchRepository;
use Illuminate\Database\Connection;
use Illuminate\Database\DatabaseTransactionRecord;
use Illuminate\Support\Collection;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Laravel\Support\Mock;
use WeakMap;

/**
 * Knows the transactions in which Laravel queues the jobs of a batch. A test's "sync" queue runs those jobs and the
 * batch's callbacks inside that transaction, which no real worker does.
 *
 * @internal
 */
final class BatchTransactions
{
	/** @var WeakMap<DatabaseTransactionRecord, bool>|null whether each is a batch's. An entry goes with its record */
	private static ?WeakMap $records = null;

	/** Call it for each repository that the container makes. Outside tests, "sync" stands in for no other queue. */
	public static function watch(object $batches): void
	{
		if (!$batches instanceof DatabaseBatchRepository || !Environment::isTest() || Mock::is($batches)) {
			return;
		}
		$batches->getConnection()->beforeExecuting(self::beforeStatement(...));
	}

	/** Returns how many of the connection's open transactions are a batch's. */
	public static function countOn(Connection $db): int
	{
		return self::openOn($db)->filter(static fn (object $one): bool => self::$records[$one] ?? false)->count();
	}

	/**
	 * Batch::add() begins its transaction by counting the jobs, and nothing else in Laravel updates that column. Only a
	 * transaction's first statement decides, because Laravel 11 can send that update in the application's transaction.
	 */
	private static function beforeStatement(mixed $sql, mixed $bindings, Connection $db): void
	{
		$record = $db->transactionLevel() > 0 ? self::openOn($db)->last() : null;
		if ($record === null) {
			return;
		}
		$grammar = $db->getQueryGrammar();
		$table = $grammar->wrapTable(config('queue.batching.table', 'job_batches'));
		self::$records ??= new WeakMap();
		self::$records[$record] ??= str_starts_with((string) $sql, "update $table set {$grammar->wrap('total_jobs')} ");
	}

	/** @return Collection<int, DatabaseTransactionRecord> */
	private static function openOn(Connection $db): Collection
	{
		return app('db.transactions')->getPendingTransactions()->where('connection', $db->getName());
	}
}
