<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Running;

use Closure;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Database\Connection;
use PDO;
use RedisLock\Common\Retry\Reacquisition;
use RedisLock\GuardedMutex;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Pdo\Writes\UnfinishedException;

/**
 * The state of one lock of a job, a route or run(). Acquisition adds this object to the stack of running locks, and
 * removes it. The comment of each field names the class that sets the field. That class also clears a field that only
 * applies while the work runs. The other fields last as long as this object.
 *
 * @internal
 */
final class RunningLock
{
	/** @var array<int, self> outermost first, by object ID, because fibers can end their locks in any order */
	private static array $stack = [];

	/** From Acquisition, in seconds of the monotonic clock. Null while the work waits for the lock. */
	public ?float $acquiredAt = null;

	/** From Fences::claim(). It keeps the first fencing token, even if the lock is acquired again. */
	public ?Claim $claim = null;

	/** From Acquisition, once the lock was acquired in Redis. */
	public ?Reacquisition $reacquisition = null;

	/**
	 * @var (Closure(): bool)|null set by Confirmation while fenced work runs. The closure asks Redis whether the work
	 *        may continue
	 */
	public ?Closure $confirm = null;

	/** Set by GuardedRun while checkpoints may stop the work. In a list, only the first lock has the guard. */
	public ?Guard $guard = null;

	/**
	 * Set by StaleSaves, which numbers fenced work in the order in which it begins. In a list, only the first lock has
	 * the number.
	 */
	public int $number = 0;

	/** From UnfinishedWork: the queue's job in which the work has begun. */
	public ?Job $queued = null;

	/**
	 * Set by UnfinishedWork, and cleared by end(): the exception for the first once() ID that the work has found
	 * flagged as unfinished.
	 */
	public ?UnfinishedException $flagged = null;

	/** Set by OldSnapshot, like the next two fields, while the work runs inside a caller's transaction on MySQL. */
	public ?Scope $oldScope = null;

	/** @var array<string, Connection> */
	public array $oldConnections = [];

	/** @var array<string, PDO> the PDO objects of the caller's open transactions, by connection name */
	public array $oldTransactions = [];

	/**
	 * @var array<string, string> set by CurrentReads: the SQL clause that makes a read lock its rows, by connection
	 *        name
	 */
	public array $readClauses = [];

	/**
	 * @param int|null $limit the number of holders that atMost() allows, or null for an exclusive lock
	 * @param object|null $holder the job, or the Work of a callback. Null for a lock that a test has made up
	 * @param string|null $prefix passed on to the lock's Claim, like $tenant
	 * @param bool $isFencedByDefault the work has not asked for fenced writes, so the table may be missing
	 */
	public function __construct(
		public readonly string $name,
		public readonly GuardedMutex|LocalLock $lock,
		public readonly ?int $limit = null,
		public readonly ?object $holder = null,
		public readonly ?string $prefix = null,
		public readonly ?string $tenant = null,
		public readonly bool $isFencedByDefault = false,
	) {
	}

	/** @return array<int, self> the running locks of all fibers, outermost first */
	public static function all(): array
	{
		return self::$stack;
	}

	public static function withClaim(Claim $claim): ?self
	{
		foreach (self::$stack as $running) {
			if ($running->claim === $claim) {
				return $running;
			}
		}
		return null;
	}

	/**
	 * Adds the lock to the stack. Call it before the lock is acquired, so that the lock is never held without being on
	 * the stack.
	 */
	public function begin(): void
	{
		self::$stack[spl_object_id($this)] = $this;
	}

	public function end(): void
	{
		unset(self::$stack[spl_object_id($this)]);
		// Drop the stored exceptions, because their stack traces refer to this object, and would keep the lock and a
		// database connection alive.
		$this->flagged = null;
		if ($this->claim !== null) {
			$this->claim->refusal = null;
		}
	}
}
