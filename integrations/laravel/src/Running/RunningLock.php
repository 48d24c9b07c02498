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
 * One lock of a job, a route or run(), and all that is known about it. Acquisition puts it on the stack and ends it.
 * The comment of each field names the class that sets it. What only lasts while the work runs is cleared by that class
 * too, and the rest goes with this object.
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

	/** @var (Closure(): bool)|null from Confirmation, while fenced work runs. It asks Redis whether that may go on */
	public ?Closure $confirm = null;

	/** From GuardedRun, while checkpoints may stop the work. Only the work's first lock has it. */
	public ?Guard $guard = null;

	/** From StaleSaves, which numbers fenced work in the order in which it begins. Only its first lock has the number. */
	public int $number = 0;

	/** From UnfinishedWork: the queue's job in which the work has begun. */
	public ?Job $queued = null;

	/** From UnfinishedWork, until end(): the first flagged ID that the work has met. */
	public ?UnfinishedException $flagged = null;

	/** From OldSnapshot, as the next two, while the work runs inside a caller's transaction on MySQL. */
	public ?Scope $oldScope = null;

	/** @var array<string, Connection> */
	public array $oldConnections = [];

	/** @var array<string, PDO> those transactions, by their connection */
	public array $oldTransactions = [];

	/** @var array<string, string> from CurrentReads: what makes a read lock its rows, by connection */
	public array $readClauses = [];

	/**
	 * @param int|null $limit that of atMost()
	 * @param object|null $holder the job, or the Work of a callback. Null for a lock that a test has made up
	 * @param string|null $prefix with $tenant, as for a Claim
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

	/** @return array<int, self> those of all fibers, outermost first */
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

	/** Call it before the lock is acquired, so that there is no moment in which it is held and nobody knows it. */
	public function begin(): void
	{
		self::$stack[spl_object_id($this)] = $this;
	}

	public function end(): void
	{
		unset(self::$stack[spl_object_id($this)]);
		// Their stack traces lead back to the lock, and would keep that and a database connection alive.
		$this->flagged = null;
		if ($this->claim !== null) {
			$this->claim->refusal = null;
		}
	}
}
