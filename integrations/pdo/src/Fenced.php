<?php

declare(strict_types=1);

namespace RedisLock\Pdo;

use Generator;
use PDO;
use RedisLock\Client;
use RedisLock\LockProvider;
use RedisLock\LostException;
use RedisLock\Pdo\Lock\Lease;
use RedisLock\Pdo\Table\Atomic;
use RedisLock\Pdo\Table\FencedTransaction;
use RedisLock\Pdo\Table\FenceTable;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Table\OnceCallback;
use RedisLock\Pdo\Writes\PlainOnce;

/** Runs work under a renewed lock, in a transaction that only commits if nobody else has taken that lock. */
final class Fenced
{
	private const RENEW_FOR = 3600.0;

	private const HOW_TO_CREATE = 'create it once with RedisLock\Pdo\Schema::create()';

	private readonly FenceTable $table;

	private readonly FencedTransaction $transaction;

	/** That of the callback which is running. */
	private ?Lease $lease = null;

	/**
	 * @param float $ttl seconds for which a worker that dies keeps its locks
	 * @param float|null $renewFor seconds after which a worker that hangs loses its locks. null means an hour, or no
	 *        renewal with the polyfill, which would use that hour as the TTL
	 */
	public function __construct(
		private readonly PDO $pdo,
		private readonly LockProvider $client = new Client(),
		private readonly float $ttl = 30.0,
		private readonly ?float $renewFor = null,
		string $table = FenceGuard::DEFAULT_TABLE,
	) {
		$this->table = new FenceTable($pdo, $table, self::HOW_TO_CREATE);
		$this->transaction = new FencedTransaction($this->table);
	}

	/**
	 * @template T
	 * @param string|list<string> $names up to 100 different names, in any order
	 * @param callable(): T $callback reads and writes. It must neither end the transaction nor swallow its errors
	 * @param-immediately-invoked-callable $callback
	 * @return T once the transaction has committed, even if Redis has lost the lock in the meantime
	 * @throws \RedisLock\NotAcquiredException if a lock is still busy after the wait
	 * @throws \RedisLock\FailureException if Redis fails before the callback has started
	 * @throws StaleFenceException if somebody else has taken a lock. The transaction has been rolled back
	 * @throws NotInTransactionException if the callback has tried to end the transaction
	 * @throws CannotFenceException if a transaction is already open, or the fence table is missing
	 * @throws \PDOException if the database fails. If the connection was lost, the work may have been committed
	 */
	public function run(string|array $names, callable $callback, float $wait = 2.0): mixed
	{
		$results = [];
		$this->each($names, [null], static function () use ($callback, &$results): mixed {
			return $results[] = $callback();
		}, $wait);
		return $results[0];
	}

	/**
	 * Works like run(), but commits a transaction for each item, and keeps the locks in between. After an exception,
	 * the earlier transactions stay committed.
	 *
	 * @template TKey
	 * @template TItem
	 * @param string|list<string> $names
	 * @param iterable<TKey, TItem> $items the code after a generator's yield runs in the transaction of that item
	 * @param callable(TItem, TKey): mixed $callback
	 * @param-immediately-invoked-callable $callback
	 */
	public function each(string|array $names, iterable $items, callable $callback, float $wait = 2.0): void
	{
		$this->transaction->refuseOpen();
		$renewFor = $this->renewFor ?? (extension_loaded('redislock') ? max(self::RENEW_FOR, $this->ttl) : 0.0);
		$locks = $this->client->locks((array) $names, $this->ttl, $renewFor);
		$items = (static fn (): Generator => yield from $items)();
		$isCommitted = false;
		try {
			$locks->synchronized(function (array $fences) use ($locks, $items, $callback, &$isCommitted): void {
				$this->commitAll(new Lease($this->client, $locks, $fences, $this->ttl), $items, $callback);
				$isCommitted = true;
			}, $wait);
		} catch (LostException $lost) {
			// The database has accepted the work, so reporting the loss would only get that work repeated.
			if (!$isCommitted) {
				throw $lost;
			}
		}
	}

	/**
	 * Runs the callback unless the ID is recorded, and records the ID together with the callback's writes. Call this
	 * inside the callback of run() or each().
	 *
	 * @param string $id names the work: 1 to 1024 bytes. All locks and applications that use the table share their IDs
	 * @param callable(): mixed $callback
	 * @param-immediately-invoked-callable $callback
	 * @return bool false if the callback was skipped
	 * @throws Writes\UnfinishedException if the ID is recorded, but is flagged as unfinished or is only a prefix
	 */
	public function once(string $id, callable $callback): bool
	{
		if ($this->lease === null) {
			throw new CannotFenceException('once() needs a lock, so call it inside the callback of run() or each()');
		}
		$raw = $this->table->raw;
		if (!$raw->inTransaction()) {
			throw new NotInTransactionException(Atomic::ENDED);
		}
		$row = new IdRow($id, $this->lease->claims[0]->fence);
		return Atomic::run($raw, static fn (): bool => PlainOnce::run($raw, $row, $callback));
	}

	/** @param Generator<mixed, mixed> $items */
	private function commitAll(Lease $lease, Generator $items, callable $callback): void
	{
		// Advance the items inside the transaction, because a generator may read and write too.
		$step = function () use ($lease, $items, $callback): void {
			$this->lease = $lease;
			try {
				if ($items->valid()) {
					OnceCallback::refuseGenerator($callback($items->current(), $items->key()));
					$items->next();
				}
			} finally {
				$this->lease = null;
			}
			$lease->refuseIfTaken();
		};
		$this->transaction->run($lease->claims, $step, claimsFirst: true);
		while ($items->valid()) {
			$lease->extend();
			$this->transaction->run($lease->claims, $step, claimsFirst: false);
		}
	}
}
