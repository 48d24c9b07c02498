<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Closure;
use Illuminate\Database\Connection;
use LogicException;
use PDOException;
use RedisLock\Common\Support\Callbacks;
use RedisLock\Common\Support\Printable;
use RedisLock\FailureException;
use RedisLock\Laravel\Queue\Caller;
use RedisLock\Laravel\Queue\JobLabel;
use RedisLock\Laravel\Queue\JobRun;
use RedisLock\Laravel\Queue\WorkerTimeout;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Laravel\Support\LostWithoutExtension;
use RedisLock\Laravel\Support\Reporter;
use RedisLock\Laravel\Writes\ConnectionName;
use RedisLock\LostException;
use RedisLock\NotAcquiredException;
use Throwable;

/**
 * The callback of Fenced::run() or of a route. A callback has no queue to return to, so its caller gets the result or
 * the exception.
 *
 * @internal
 */
final class Callback
{
	private readonly string $label;

	public function __construct(
		private readonly Closure $callback,
		?string $label = null,
		private readonly bool $isRoute = false,
	) {
		$this->label = $label ?? Callbacks::label($callback);
		LostWithoutExtension::provide();
	}

	/** @param Closure(): float $minHold asked after the callback, which may call holdAtLeast() while it runs */
	public function run(Terms $terms, Closure $minHold): mixed
	{
		self::refuseOpenTransaction($terms->fencedConnections());
		$caller = new Caller();
		JobRun::recordWorker($caller);
		$work = Work::ofCallback($this->label, $this->isRoute);
		$limit = TimeLimit::ofCallback(app(WorkerTimeout::class));
		$run = new LockedRun($work, $terms, $caller, $limit, JobLabel::ofCallback($this->label));
		$acquire = static fn (Acquisition $lock, float $wait): bool =>
			$lock->acquire($run->isHeldByRoute($lock->name) ? 0.0 : $wait) !== null;
		$refuse = static function (string $name) use ($run, $work, $terms): never {
			$run->refuseUnderRoute($name);
			WorkReports::checkRefusal($work, $terms, $name, $run->wait);
			throw Busy::ofCallback($name, $terms);
		};
		$call = function () use ($run, $terms, $minHold): mixed {
			try {
				$result = $this->fence($run, $terms);
			} catch (Throwable $problem) {
				throw self::exceptionForCaller($problem, $run);
			}
			$run->minHold = $minHold();
			return $result;
		};
		return $run->hold($acquire, $call, $refuse);
	}

	public function __invoke(): mixed
	{
		$result = ($this->callback)();
		Callbacks::refuseGenerator($result);
		return $result;
	}

	private function fence(LockedRun $run, Terms $terms): mixed
	{
		try {
			return $run->fence(function () use ($run, $terms): mixed {
				// Check for a missing fence table only if the writes are fenced by default. A callback that explicitly
				// asks for fenced writes skips the check, because the callback is never retried, and the check would
				// cost time in each request.
				if ($terms->fencesByDefault()) {
					$run->requireTable();
				}
				return $this();
			});
		} catch (NotAcquiredException | FailureException $problem) {
			$claim = $run->held[count($run->held) - 1]->running->claim;
			Callbacks::warnOfInnerLock($this->label, $claim, $problem, Reporter::warn(...));
			throw $problem;
		}
	}

	/**
	 * Refuses a caller's transaction. On MySQL, the callback would read that transaction's old snapshot, and lose
	 * updates despite its valid token. The other databases are refused too, so that a test on SQLite shows the mistake.
	 *
	 * @param list<string> $connections
	 */
	private static function refuseOpenTransaction(array $connections): void
	{
		foreach (DatabaseConnections::open() as $name => $db) {
			if (self::hasOwnTransaction($db) && in_array(ConnectionName::of($db), $connections, true)) {
				throw new LogicException("run() cannot start inside a transaction on the connection \"$name\", which "
					. 'may read rows from before the lock and would commit after its release. Take all locks first, '
					. 'and start the transaction or once() inside the innermost callback. Work that may follow the '
					. 'commit can call run() from DB::afterCommit(). If the callback only uses other connections, '
					. 'name them with fenceWrites([...])');
			}
		}
	}

	/** Returns a LostException if a loss has caused the problem, and otherwise the problem itself. */
	private static function exceptionForCaller(Throwable $problem, LockedRun $run): Throwable
	{
		$loss = Callbacks::findLoss($problem);
		if ($loss !== null) {
			return $loss;
		}
		// Look for a rival after a database error too, because the database may report a lost lock as an error of its
		// own, such as a conflict with the next holder's write.
		$isFromDatabase = self::isFromDatabase($problem);
		foreach ($run->held as $lock) {
			if ($run->wasStoppedBy($lock) || ($isFromDatabase && $lock->findsRival())) {
				$message = Printable::text("The lock \"$lock->name\" was lost while the callback ran");
				return new LostException($message, 0, $problem);
			}
		}
		return $problem;
	}

	/**
	 * Whether the application has begun a transaction. A transaction that only surrounds a test does not count, and
	 * Laravel's transactions manager can tell the two apart.
	 */
	private static function hasOwnTransaction(Connection $db): bool
	{
		if ($db->transactionLevel() === 0) {
			return false;
		}
		$batches = BatchTransactions::countOn($db);
		$level = $db->transactionLevel() - $batches;
		$manager = app('db.transactions');
		// Also look at the list of transactions, because a test's manager ignores the first level on every connection,
		// even one that the test's trait has not put into a transaction.
		return $level > 0 && (!$manager->afterCommitCallbacksShouldBeExecuted($level)
			|| $manager->callbackApplicableTransactions()->where('connection', $db->getName())->count() > $batches);
	}

	private static function isFromDatabase(?Throwable $problem): bool
	{
		return $problem !== null && ($problem instanceof PDOException || self::isFromDatabase($problem->getPrevious()));
	}
}
