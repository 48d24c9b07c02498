<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Once;

use Closure;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Database\Connection;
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
	/** @var array<int, self> those whose callback has left work for a commit, by object id */
	private static array $awaited = [];

	private ?Closure $last = null;

	private bool $isDone = false;

	/** @var list<Job> those that were running */
	private array $jobs = [];

	public function __construct(private readonly Connection $db, private readonly IdRow $row)
	{
	}

	/** @return list<callable> all that wait for a commit */
	public static function callbacks(): array
	{
		$manager = app('db.transactions');
		$callbacks = [];
		foreach ([...$manager->getPendingTransactions(), ...$manager->getCommittedTransactions()] as $transaction) {
			array_push($callbacks, ...$transaction->getCallbacks());
		}
		return $callbacks;
	}

	/**
	 * For calls inside a caller's transaction, whose commit comes after they have returned.
	 *
	 * @param Job|null $job one that has ended; null: the request or the command has
	 */
	public static function settleAll(?Job $job): void
	{
		foreach (self::$awaited as $one) {
			if ($job === null || in_array($job, $one->jobs, true)) {
				$one->settle();
			}
		}
	}

	/** After the callback, before the commit. */
	public function await(bool $hasWork): void
	{
		$last = function (): void {
			[$this->isDone, $this->last] = [true, null];
			unset(self::$awaited[spl_object_id($this)]);
		};
		if ($hasWork) {
			[$this->last, $this->jobs] = [$last, RunningJobs::all()];
			self::$awaited[spl_object_id($this)] = $this;
		}
		$this->db->afterCommit($last);
	}

	/** @param Throwable|null $problem what once() throws */
	public function settle(?Throwable $problem = null): void
	{
		if ($this->last !== null && in_array($this->last, self::callbacks(), true)) {
			return;
		}
		// The listeners of TransactionCommitted come after the callbacks.
		$hasListenerThrown = $this->isDone && $problem !== null && !$problem instanceof LostException;
		if ($this->last !== null || $hasListenerThrown) {
			rescue($this->mark(...));
		}
		$this->last = null;
		unset(self::$awaited[spl_object_id($this)]);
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
