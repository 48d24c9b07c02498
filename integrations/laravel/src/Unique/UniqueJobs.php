<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Unique;

use Fiber;
use Illuminate\Bus\UniqueLock;
use Illuminate\Contracts\Cache\Repository as Cache;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Contracts\Queue\Queue;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Database\DatabaseTransactionRecord;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Jobs\Job as BaseJob;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Queue\QueueManager;
use Illuminate\Queue\RedisQueue;
use Illuminate\Queue\SyncQueue;
use Illuminate\Support\Facades\Log;
use Illuminate\Support\Str;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Queue\QueuedJobs;
use RedisLock\Laravel\Support\CallStack;
use RedisLock\Laravel\Support\DatabaseConnections;
use ReflectionMethod;
use WeakMap;

/**
 * Keeps the owner of a unique job's lock with the job in the queue.
 *
 * Laravel 11 and 12 take the lock when the job is dispatched and throw its owner away. When the job is done they delete
 * the lock, whoever has it by then: a retry of a job that is unique until it is processed, or a job that was longer in
 * the queue than its lock lasted, deletes the lock of the job that came after it. With the owner at hand it does not.
 *
 * If a running unique job calls forceRelease() on its own lock, it does not release the lock of a newer copy.
 *
 * @internal
 */
final class UniqueJobs
{
	public const PREFIX = 'laravel_unique_job:';

	/** In the payload of a job. False: it took no lock. Missing: unknown, so Laravel may delete its lock by name. */
	public const FIELD = 'redislock_unique';

	/** A job that was not pushed after all leaves an entry. They are few, and small. */
	private const MOST = 1000;

	/** Enough stack frames to get from here to Laravel's caller of UniqueLock. */
	private const DEPTH = 12;

	public readonly UncommittedJobs $uncommitted;

	/** @internal */
	public readonly UnstartedJobs $unstarted;

	/** @var array<string, DispatchLock> by name: the lock is taken, and the job has no payload yet */
	private array $acquired = [];

	/** @var WeakMap<object, DispatchLock> the jobs that have a payload and are not in a queue yet */
	private WeakMap $pushed;

	/** @var WeakMap<DispatchLock, true> those of them that wait for no commit. There can be thousands of others */
	private WeakMap $due;

	/** @var WeakMap<Job, array{string, string, ?string}|null> the jobs that are being processed, the innermost last */
	private WeakMap $processed;

	/** @var WeakMap<Job, true> */
	private WeakMap $aboutToFail;

	/** An entry of $acquired was dropped, so a job without one may have a lock. */
	private bool $hasOverflowed = false;

	public function __construct()
	{
		$this->uncommitted = new UncommittedJobs();
		$this->unstarted = new UnstartedJobs();
		$this->pushed = new WeakMap();
		$this->due = new WeakMap();
		$this->processed = new WeakMap();
		$this->aboutToFail = new WeakMap();
	}

	/**
	 * @internal
	 * @param string $name as Laravel has it. That of the dispatch is shorter if the extension allows no more
	 */
	public function follow(string $name, DispatchLock $dispatch): void
	{
		unset($this->acquired[$name]);
		$this->acquired[$name] = $dispatch;
		if (count($this->acquired) > self::MOST) {
			unset($this->acquired[array_key_first($this->acquired)]);
			$this->hasOverflowed = true;
		}
	}

	/** Laravel drops such a dispatch without a word. */
	public function refused(string $name): void
	{
		if (CallStack::find(UniqueLock::class, 'acquire', self::DEPTH) !== null) {
			Log::info('A unique job was not dispatched, because its lock is held', ['lock' => Printable::text($name)]);
		}
	}

	/** @param array<string, mixed> $payload as for payload() */
	public static function isUnique(array $payload): bool
	{
		$command = $payload['data']['command'] ?? null;
		return $command instanceof ShouldBeUnique || ($command instanceof CallQueuedListener && !empty($command->shouldBeUnique));
	}

	/**
	 * @param array<string, mixed> $payload of a unique job that is about to be pushed
	 * @return array<string, mixed> what is to be added to it
	 */
	public function payload(array $payload, ?string $connection = null, mixed $queueName = null): array
	{
		$command = $payload['data']['command'];
		$name = $this->acquired === [] ? '' : UniqueLock::getKey($command);
		// A failover queue makes a payload for each connection that it tries.
		$dispatch = $this->acquired[$name] ?? $this->pushed[$command] ?? ForeignDispatchLock::of($command);
		if ($dispatch === null) {
			$tookNone = self::skipsLock($command, $connection) && $this->wouldKnowOfLock($command, $name);
			return $tookNone ? [self::FIELD => false] : [];
		}
		unset($this->acquired[$name]);
		$this->pushed[$command] = $dispatch;
		$queue = is_string($queueName) || $queueName === null ? self::queueOf($command, $connection) : null;
		$queueName = is_string($queueName) ? $queueName : null;
		$dispatch->goesTo($queue, $queue instanceof RedisQueue ? Str::after((string) $queueName, 'queues:') : $queueName);
		// The sync queue only makes a payload when it runs the job. A subclass may do so earlier.
		$isSync = $queue !== null && $queue::class === SyncQueue::class;
		if ($isSync || array_sum(DatabaseConnections::transactionLevels()) === 0) {
			$this->due[$dispatch] = true;
		} else {
			unset($this->due[$dispatch]);
			if ($queue !== null && QueuedJobs::isHeldBack($queue, $command)) {
				$dispatch->holdBack();
			}
		}
		return $dispatch->payload();
	}

	public function pushing(object $job, int $delay): void
	{
		$dispatch = $this->pushed[$job] ?? null;
		if ($dispatch !== null) {
			$this->due[$dispatch] = true;
			$dispatch->beforePush($job, $delay);
		}
	}

	public function queued(object $job): void
	{
		$dispatch = $this->pushed[$job] ?? null;
		if ($dispatch !== null) {
			$this->uncommitted->follow($dispatch);
			unset($this->pushed[$job], $this->due[$dispatch]);
		}
	}

	/** Releases the locks of failed pushes whose job is still referenced, as by the exception or by Horizon. */
	public function releaseUnqueued(): void
	{
		if (count($this->due) === 0 || self::mayBePushing()) {
			return;
		}
		foreach (clone $this->due as $dispatch => $_) {
			unset($this->due[$dispatch]);
			$dispatch->releaseUnlessQueued();
		}
	}

	/**
	 * @param array<mixed> $payload
	 * @return array{string, string, ?string}|null the name, owner and cache prefix of the job's lock
	 */
	public static function lockIn(array $payload): ?array
	{
		$field = $payload[self::FIELD] ?? null;
		return is_string($field['name'] ?? null) && is_string($field['owner'] ?? null)
			? [$field['name'], $field['owner'], is_string($field['prefix'] ?? null) ? $field['prefix'] : null]
			: null;
	}

	public function begin(Job $job): void
	{
		// Few jobs are unique, and decoding is expensive. A job's own payload() may read a body that is not JSON.
		$hasNoLock = (new ReflectionMethod($job, 'payload'))->class === BaseJob::class && !str_contains((string) $job->getRawBody(), self::FIELD);
		$payload = $hasNoLock ? [] : (array) $job->payload();
		$this->processed[$job] = $lock = self::lockIn($payload);
		if ($lock !== null) {
			$this->unstarted->follow($job, $payload, $lock);
		}
		// The sync queue has no event for a queued job.
		$dispatch = $lock === null ? null : $this->dispatchOf($lock[1]);
		if ($dispatch !== null) {
			$dispatch->settle();
			unset($this->due[$dispatch]);
		}
	}

	/** Searches the jobs that are due first, because thousands of others may be waiting for a commit. */
	private function dispatchOf(string $owner): ?DispatchLock
	{
		foreach ($this->due as $dispatch => $_) {
			if ($dispatch->owner === $owner) {
				return $dispatch;
			}
		}
		foreach ($this->pushed as $dispatch) {
			if ($dispatch->owner === $owner) {
				return $dispatch;
			}
		}
		return null;
	}

	/** The job is over, and Laravel has no more use for its lock. */
	public function end(Job $job): void
	{
		unset($this->processed[$job]);
		$this->releaseUnqueued();
	}

	/**
	 * The job has ended by an exception. Laravel lets a sync job fail after it has said so, and deletes its lock then. A
	 * job that has failed itself goes on, and its lock is deleted twice.
	 */
	public function exception(Job $job): void
	{
		if ($job instanceof SyncJob && !$job->isDeleted()) {
			$this->aboutToFail[$job] = true;
		} else {
			$this->end($job);
		}
	}

	public function failed(Job $job): void
	{
		if (isset($this->aboutToFail[$job])) {
			$this->end($job);
		}
	}

	/**
	 * Laravel computes the name again when the job ends, and uniqueId() may have changed by then.
	 *
	 * @return array{string, string, ?string}|null as lockIn(): the lock that was taken for the job that is being
	 *         processed. Null: the release of this name is not meant for that lock
	 */
	public function lockMeantBy(string $name): ?array
	{
		$named = $innermost = null;
		foreach ($this->processed as $innermost) {
			$named = $innermost !== null && $innermost[0] === $name ? $innermost : $named;
		}
		return $named ?? (CallStack::find(CallQueuedHandler::class, 'ensureUniqueJobLockIsReleased', self::DEPTH) ? $innermost : null);
	}

	/**
	 * Whether Laravel is releasing this lock for a job that did not take it, such as the first job of a chain.
	 *
	 * @internal
	 * @param string $fullName as in follow()
	 * @param bool $byOwner Laravel 13 has kept an owner with the job
	 */
	public function isAnothersLock(string $name, string $fullName, bool $byOwner): bool
	{
		$payload = [];
		foreach ($this->processed as $job => $lock) {
			if (($lock[0] ?? null) === $name && $job->hasFailed()) {
				// A timeout fails the worker's job, also while that runs another one.
				return false;
			}
			$payload = (array) $job->payload();
		}
		$tookNone = ($payload[self::FIELD] ?? null) === false;
		if (CallStack::find(CallQueuedHandler::class, 'ensureUniqueJobLockIsReleasedViaContext', self::DEPTH)) {
			// A model is missing. Laravel takes the name from the context, which a job inherits from its dispatcher.
			$class = $payload['data']['commandName'] ?? null;
			$mayBeUnique = $class === null || is_a($class, ShouldBeUnique::class, true);
			return $tookNone || !$mayBeUnique || (self::lockIn($payload)[0] ?? $name) !== $name;
		}
		if ($byOwner || !CallStack::find(UniqueLock::class, 'release', self::DEPTH)) {
			return false;
		}
		if (CallStack::find(DatabaseTransactionRecord::class, 'executeCallbacksForRollback', self::DEPTH)) {
			// The job has waited for this transaction, so its dispatch is still open if it took a lock.
			// The application's own callback may name another instance of it.
			$job = CallStack::jobReleasedByQueue(self::DEPTH);
			foreach ($job === null ? $this->pushed : [$this->pushed[$job] ?? null] as $dispatch) {
				if ($dispatch?->name === $name) {
					return false;
				}
			}
			return !isset($this->acquired[$fullName]) && !$this->hasOverflowed;
		}
		return $tookNone && CallStack::find(CallQueuedHandler::class, 'ensureUniqueJobLockIsReleased', self::DEPTH);
	}

	/** A chain, a batch or the sync queue. For a plain push, another process may have taken the lock, as with an outbox. */
	private static function skipsLock(object $job, ?string $connection): bool
	{
		return isset($job->chainCatchCallbacks) || isset($job->batchId) || config("queue.connections.$connection.driver") === 'sync';
	}

	/** Not if its store has another driver, and not in the process that the queue driver "background" starts. */
	private function wouldKnowOfLock(object $job, string $name): bool
	{
		// A lock of its class waits for a job. It may be this one's, if uniqueId() has changed since the dispatch.
		$class = self::PREFIX . Str::before(Str::after($name, self::PREFIX), ':') . ':';
		foreach (array_keys($this->acquired) as $waiting) {
			if (str_starts_with($waiting, $class)) {
				return false;
			}
		}
		$cache = static fn (): mixed => (method_exists($job, 'uniqueVia') ? $job->uniqueVia() : null) ?? app(Cache::class);
		return !$this->hasOverflowed && !app()->runningConsoleCommand('invoke-serialized-closure')
			&& rescue(static fn (): mixed => $cache()->lock(self::PREFIX), report: false) instanceof FollowedLock;
	}

	/** @return Queue|null null: the job may get into a queue without our noticing */
	private static function queueOf(object $job, ?string $connection): ?Queue
	{
		$manager = app('queue');
		if (Fiber::getCurrent() !== null || !$manager instanceof QueueManager || $connection === null || !$manager->connected($connection)) {
			return null;
		}
		// A failover to the drivers "deferred" and "background" runs the job later, and says nothing.
		$chosen = $job->connection ?? $manager->getDefaultDriver();
		$mayFailOver = is_string($chosen) && $chosen !== $connection;
		foreach ($mayFailOver ? (array) config("queue.connections.$chosen.connections") : [] as $fallback) {
			if (in_array(config("queue.connections.$fallback.driver"), ['deferred', 'background'], true)) {
				return null;
			}
		}
		return $manager->connection($connection);
	}

	/** A listener of the queue's events may dispatch, too. A fiber cannot see what the others are doing. */
	private static function mayBePushing(): bool
	{
		foreach (debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT | DEBUG_BACKTRACE_IGNORE_ARGS) as $frame) {
			if (($frame['object'] ?? null) instanceof Queue) {
				return true;
			}
		}
		return Fiber::getCurrent() !== null;
	}
}
