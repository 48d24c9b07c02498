<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Illuminate\Database\Connection;
use RedisLock\Pdo\NotInTransactionException;
use Throwable;
use WeakReference;

/**
 * Keeps Laravel from reporting a failed commit as a success. A fenced commit rolls back if it fails, and if the
 * application then repeats DB::commit(), Laravel reports a success without asking PDO.
 *
 * We make that repeated commit throw. This relies on the event TransactionCommitted, so we miss one repeated commit for
 * each afterCommit callback that has thrown earlier in the same job, and all of them under Event::fake().
 *
 * @internal
 */
final class Commits
{
	/**
	 * How many commits Laravel has not announced with TransactionCommitted yet. Laravel first runs a commit's
	 * callbacks, which may use transactions too.
	 */
	private int $unreported = 0;

	/** The message of the last commit, if it has failed. */
	private ?string $error = null;

	/** @param WeakReference<Connection> $db */
	public function __construct(private readonly WeakReference $db)
	{
	}

	public function sent(): void
	{
		$this->error = null;
		// Count only Laravel's own transactions, because Laravel fires no event for a transaction that the application
		// has begun on the PDO object.
		if ($this->db->get()?->transactionLevel() === 1) {
			$this->unreported++;
		}
	}

	public function rolledBack(Throwable $problem): void
	{
		$this->error = $problem->getMessage();
		RollbackCallback::wrapAll();
		// Roll back in Laravel too, because Laravel would otherwise keep the afterCommit callbacks for the next
		// transaction.
		$this->db->get()?->rollBack(0);
	}

	/** Call this for each TransactionCommitted event. */
	public function reported(): void
	{
		if ($this->db->get()?->transactionLevel() !== 0) {
			return;
		}
		if ($this->unreported > 0) {
			$this->unreported--;
		} elseif ($this->error !== null) {
			throw new NotInTransactionException(
				'A fenced transaction is rolled back if its commit fails, so repeat the whole transaction instead of '
					. "the commit. It failed with: $this->error",
			);
		}
	}
}
