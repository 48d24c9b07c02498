<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Queue\Jobs\SyncJob;
use LogicException;
use PDOException;
use RedisLock\Common\Support\Callbacks;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Laravel\Support\LostWithoutExtension;
use RedisLock\Laravel\Writes\ConnectionName;
use RedisLock\LostException;
use RedisLock\NotAcquiredException;
use Throwable;

/**
 * Stands in for a synchronous job while Fenced::run() calls its callback. It is never dispatched, so no fake of the
 * bus or the queue can swallow it.
 *
 * @internal
 */
final class Callback
{
	/** Gives the lock its label, and the time limit of a synchronous job. */
	public readonly SyncJob $job;

	public readonly string $label;

	/** Whether a checkpoint has thrown into the callback, which may have replaced that exception with its own. */
	public bool $wasStopped = false;

	/** Whether the lock was no longer held when the callback ended, even if only its release has shown that. */
	public bool $hasLostLock = false;

	/** @param (Closure(object, SyncJob, string): void)|null $onReentry settles inner work that needs the same lock */
	public function __construct(
		private readonly Closure $callback,
		?string $label = null,
		public readonly ?Closure $onReentry = null,
	) {
		$this->label = $label ?? Callbacks::label($callback);
		$payload = json_encode(['displayName' => $this->label], JSON_INVALID_UTF8_SUBSTITUTE);
		$this->job = new SyncJob(app(), (string) $payload, 'sync', 'sync');
		LostWithoutExtension::provide();
	}

	/**
	 * Refuses a caller's transaction. On MySQL, the callback would read that transaction's old snapshot, and lose
	 * updates despite its valid token. The other databases are refused too, so that a test on SQLite shows the mistake.
	 *
	 * @param list<string> $connections
	 */
	public static function refuseOpenTransaction(array $connections): void
	{
		foreach (DatabaseConnections::open() as $name => $db) {
			if (self::hasOwnTransaction($db) && in_array(ConnectionName::of($db), $connections, true)) {
				throw new LogicException("run() cannot start inside a transaction on the connection \"$name\", which "
					. 'may read rows from before the lock and would commit after its release. Take all locks first, '
					. 'and start the transaction or once() inside the innermost callback. Work that may follow the '
					. 'commit can call run() from DB::afterCommit()');
			}
		}
	}

	/** Tells the caller what a held lock means for it. */
	public static function outcomeIfHeld(): string
	{
		return class_exists(NotAcquiredException::class)
			? 'The callback has not run'
			: 'The callback has not run, and NotAcquiredException only exists with the extension or redislock/polyfill';
	}

	/** Whether the exception stands for a held lock. Without the extension, only its message tells. */
	public static function isRefusal(Throwable $problem): bool
	{
		return class_exists(NotAcquiredException::class)
			? $problem instanceof NotAcquiredException
			: str_contains($problem->getMessage(), self::outcomeIfHeld());
	}

	public function __invoke(): mixed
	{
		$result = ($this->callback)();
		Callbacks::refuseGenerator($result);
		return $result;
	}

	/** Returns a LostException if a loss has caused the problem, and otherwise the problem itself. */
	public function exceptionForCaller(Throwable $problem, string $lock): Throwable
	{
		$loss = Callbacks::findLoss($problem);
		// The database may report a loss as an error of its own, such as a conflict with the next holder's write.
		if ($loss === null && ($this->wasStopped || ($this->hasLostLock && self::isFromDatabase($problem)))) {
			$message = Printable::text("The lock \"$lock\" was lost while the callback ran");
			return new LostException($message, 0, $problem);
		}
		return $loss ?? $problem;
	}

	/** Whether the application has begun a transaction. Laravel's manager knows those that only surround a test. */
	private static function hasOwnTransaction(Connection $db): bool
	{
		if ($db->transactionLevel() === 0) {
			return false;
		}
		$manager = app('db.transactions');
		// Also look at the list of transactions, because a test's manager ignores the first level on every connection,
		// even one that the test's trait has not put into a transaction.
		return !$manager->afterCommitCallbacksShouldBeExecuted($db->transactionLevel())
			|| $manager->callbackApplicableTransactions()->contains('connection', $db->getName());
	}

	private static function isFromDatabase(?Throwable $problem): bool
	{
		return $problem !== null && ($problem instanceof PDOException || self::isFromDatabase($problem->getPrevious()));
	}
}
