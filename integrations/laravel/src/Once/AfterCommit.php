<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Once;

use Illuminate\Contracts\Queue\Job;
use Illuminate\Database\Connection;
use Illuminate\Database\DatabaseTransactionRecord;
use RedisLock\Laravel\Writes\PdoSwitch;
use RedisLock\LostException;
use RedisLock\Pdo\Writes\IdRow;
use RedisLock\Pdo\Writes\Unfinished;
use Throwable;

/**
 * Marks an id that has committed although its after-commit work has not run to its end.
 *
 * Laravel runs the callbacks in order, and drops the rest after an exception. So we add a last one. If Laravel no
 * longer has that and has not called it, the transaction was rolled back or work is lost. The id's row tells which.
 *
 * @internal
 */
final class AfterCommit
{
	/** The key of $awaited for the request or the command. No object has this id. */
	private const REQUEST = 0;

	/** @var array<int, array<int, self>> those that have left work for a commit, by each running job's id and theirs */
	private static array $awaited = [];

	/** The transaction that has our last callback, while work waits before it. */
	private ?DatabaseTransactionRecord $transaction = null;

	private bool $isDone = false;

	/** @var list<Job> those that were running */
	private array $jobs = [];

	/** How many savepoints had finished before the callback. A long transaction has one for each earlier call. */
	private int $earlierSavepoints = 0;

	private int $earlierCallbacks = 0;

	public function __construct(private readonly Connection $db, private readonly IdRow $row)
	{
	}

	/**
	 * For calls inside a caller's transaction, whose commit comes after they have returned.
	 *
	 * @param Job|null $job one that has ended; null: the request or the command has
	 */
	public static function settleAll(?Job $job): void
	{
		foreach (self::$awaited[$job === null ? self::REQUEST : spl_object_id($job)] ?? [] as $one) {
			$one->settle();
		}
	}

	public function beforeCallback(): void
	{
		$this->earlierSavepoints = count(app('db.transactions')->getCommittedTransactions());
		$this->earlierCallbacks = $this->countCallbacks();
	}

	/** After the callback, before the commit. */
	public function await(): void
	{
		if ($this->countCallbacks() > $this->earlierCallbacks) {
			$this->transaction = app('db.transactions')->getPendingTransactions()->last();
			$this->jobs = RunningJobs::all();
			foreach ($this->keys() as $key) {
				self::$awaited[$key][spl_object_id($this)] = $this;
			}
		}
		$this->db->afterCommit(function (): void {
			$this->isDone = true;
			$this->stopAwaiting();
		});
	}

	/** @param Throwable|null $problem what once() throws */
	public function settle(?Throwable $problem = null): void
	{
		if ($this->transaction !== null && $this->mayStillCommit()) {
			return;
		}
		// The listeners of TransactionCommitted come after the callbacks.
		$hasListenerThrown = $this->isDone && $problem !== null && !$problem instanceof LostException;
		if ($this->transaction !== null || $hasListenerThrown) {
			rescue($this->mark(...));
		}
		$this->stopAwaiting();
	}

	/** Counts those that wait for a commit, except in the earlier savepoints. */
	private function countCallbacks(): int
	{
		$manager = app('db.transactions');
		$finished = $manager->getCommittedTransactions()->slice($this->earlierSavepoints);
		$count = 0;
		foreach ([...$manager->getPendingTransactions(), ...$finished] as $transaction) {
			$count += count($transaction->getCallbacks());
		}
		return $count;
	}

	private function mayStillCommit(): bool
	{
		$manager = app('db.transactions');
		return $manager->getPendingTransactions()->containsStrict($this->transaction)
			|| $manager->getCommittedTransactions()->containsStrict($this->transaction);
	}

	/** @return list<int> where $awaited lists this call */
	private function keys(): array
	{
		return [self::REQUEST, ...array_map(spl_object_id(...), $this->jobs)];
	}

	private function stopAwaiting(): void
	{
		$this->transaction = null;
		foreach ($this->keys() as $key) {
			unset(self::$awaited[$key][spl_object_id($this)]);
			if (empty(self::$awaited[$key])) {
				unset(self::$awaited[$key]);
			}
		}
	}

	private function mark(): void
	{
		$this->db->reconnectIfMissingConnection();
		$raw = PdoSwitch::session($this->db, $this->db->getPdo())->raw;
		// On MySQL the update would wait for another worker that has inserted the id after our rollback.
		if ($this->row->exists($raw)) {
			$this->row->mark($raw, Unfinished::AfterCommit);
		}
	}
}
