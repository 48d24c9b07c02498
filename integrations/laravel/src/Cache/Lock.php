<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Closure;
use Illuminate\Bus\UniqueLock;
use Illuminate\Cache\Limiters\ConcurrencyLimiter;
use Illuminate\Cache\Lock as BaseLock;
use Illuminate\Console\CacheCommandMutex;
use Illuminate\Console\Scheduling\CacheEventMutex;
use Illuminate\Container\Container;
use Illuminate\Contracts\Cache\LockTimeoutException;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Session\Middleware\StartSession;
use InvalidArgumentException;
use RedisLock\Common\Retry\Cause;
use RedisLock\Common\Retry\Retry;
use RedisLock\Common\Support\Printable;
use RedisLock\Common\Support\Uninterrupted;
use RedisLock\FailureException;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Laravel\Config\Extension;
use RedisLock\Laravel\Unique\KilledDispatch;
use RedisLock\Laravel\Unique\OwnDispatchLock;
use RedisLock\Laravel\Unique\FollowedLock;
use RedisLock\Laravel\Unique\UniqueJobs;
use RedisLock\LostException;
use RedisLock\RedisLockException;
use RedisLock\Semaphore;
use Throwable;
use TypeError;
use ValueError;

use function is_callable;

/**
 * A lock of Laravel's cache on the extension.
 *
 * It stays held when the object is gone, as every lock of Laravel does: that is how unique jobs and handing over by
 * owner() work. The lock of a callback ends with the request at the latest.
 */
final class Lock extends BaseLock implements FollowedLock, LiveLock
{
	/** These release a lock after finished work. An exception would make that work fail, and run again. */
	private const RELEASE_AFTER_WORK = [
		CacheCommandMutex::class,
		CacheEventMutex::class,
		CallQueuedHandler::class,
		ConcurrencyLimiter::class,
		StartSession::class,
		UniqueLock::class,
		WithoutOverlapping::class,
	];

	/** These take a lock without a callback, and release it in a finally block. */
	private const RELEASE_IN_FINALLY = [StartSession::class, WithoutOverlapping::class];

	private \RedisLock $mutex;

	/** The mutex has autoRelease, because exit() and a fatal error skip the finally block that releases it. */
	private bool $isScoped = false;

	/** Laravel's session blocking took the lock. Its name contains the secret session ID, and nobody reads its fencing token. */
	private bool $isSession = false;

	/** This object has got the lock, or asked for it and does not know: so it has something to give back. */
	private bool $taken = false;

	/** @var float the lease; 0: the setting redislock.forever */
	protected $seconds;

	/** Who owner() has been told to; from then on every acquisition has this owner. */
	private ?string $chosen = null;

	/** Others may use an owner that the caller gave. This label tells our own unanswered acquisition from theirs. */
	private ?string $nonce = null;

	/** For the slot of a funnel: the permit that is taken and released with it. */
	private ?Semaphore $permit = null;

	/** Why this object can release the lock, but not acquire it. */
	private ?string $refusal = null;

	/**
	 * @internal Cache::lock() makes it.
	 * @param string|null $longName the whole name, if it is too long for the extension
	 * @param float|null $taskLease for the lock of a task: the short lease that renews itself
	 */
	public function __construct(
		private readonly LockContext $context,
		string $name,
		mixed $seconds,
		?string $owner = null,
		private readonly ?string $longName = null,
		private readonly ?float $taskLease = null,
		private readonly ?string $label = null,
	) {
		// The parent's constructor would choose an owner, and here each acquisition has its own.
		$this->name = $name;
		$this->owner = '';
		if ($owner !== null) {
			$owner !== '' || throw new InvalidArgumentException('The owner of a lock must not be empty');
			$this->owner = $this->chosen = $owner;
			$this->nonce = 'Cache::lock() ' . bin2hex(random_bytes(6));
		}
		$this->seconds = $this->leaseSeconds($seconds ?? 0);
		// So that a name that cannot be one is found here, and not where it is a surprise.
		try {
			$this->mutex = $this->make();
		} catch (InvalidArgumentException $problem) {
			// A quorum refuses a long lease. But restoreLock() and Laravel's own releases give 0 and acquire nothing.
			$this->seconds === 0.0 || throw $problem;
			$this->mutex = $this->make(1.0);
			$this->refusal = 'A lock with a TTL of 0, such as that of a unique job without uniqueFor, '
				. 'gets its TTL from the setting redislock.forever. '
				. $problem->getMessage();
		}
	}

	/** @internal See FunnelLimiter. */
	public function asFunnelSlot(?Semaphore $permit): self
	{
		$this->permit = $permit;
		$this->context->liveLocks->addFunnel($this->mutex);
		$permit === null || $this->context->liveLocks->addFunnel($permit);
		return $this;
	}

	/**
	 * @internal
	 * @return array{lease: float, renewFor: float}|null null: the lease does not renew itself
	 */
	public function renewal(): ?array
	{
		if ($this->taskLease === null) {
			return null;
		}
		$expiry = min($this->lease($this->seconds), \RedisLock::MAX_TTL);
		return $this->taskLease < $expiry ? ['lease' => $this->taskLease, 'renewFor' => $expiry] : null;
	}

	/** @return bool false: somebody has it, this object included */
	public function acquire(): bool
	{
		return Uninterrupted::run(fn () => $this->take(0.0));
	}

	/**
	 * @param callable|null $callback
	 * @return mixed false if somebody has the lock; else what the callback returned, true if there is none
	 */
	public function get($callback = null): mixed
	{
		return $this->run(0.0, $callback, null);
	}

	/**
	 * Waits for the lock. Waiters are served in order of arrival, except on a quorum or with the polyfill on Predis.
	 *
	 * @param int|float $seconds
	 * @param callable|null $callback
	 * @throws LockTimeoutException if somebody had the lock to the end
	 * @throws \Throwable from the callback, or if Redis fails
	 */
	public function block($seconds, $callback = null): mixed
	{
		return $this->run(max(0.0, self::seconds('wait', $seconds ?? 0)), $callback, (string) $seconds);
	}

	/** @return bool false: it is not ours, or not any more */
	public function release(): bool
	{
		return Uninterrupted::run($this->giveBack(...));
	}

	private function giveBack(): bool
	{
		if (!$this->taken) {
			// Laravel 13 releases the lock of a unique job by its owner.
			return $this->chosen !== null && $this->releaseOrReport(fn (Retry $retry) => $this->releaseUnique($retry, $this->chosen)
				?? $this->asOwner($this->chosen, fn (string $name, string $token) => $retry->releaseToken($this->context->client, $name, $token)));
		}
		$held = $this->mutex->isHeld();
		$reason = $held || $this->taskLease === null ? null : Cause::ofLoss($this->mutex);
		try {
			$released = $this->mutex->release($this->context->confirmRelease || !$this->context->liveLocks->ignoresAnswer($this->name));
		} catch (FailureException $failure) {
			$this->context->liveLocks->workerEnds() && throw $failure;
			$again = fn (Retry $retry): bool =>
				$retry->resumeRelease($failure, $this->mutex->release(...), $held, $this->mutex->isHeld(...));
			$released = $this->releaseOrReport($again, null);
		}
		if ($this->permit !== null) {
			$this->releaseOrReport(fn (Retry $retry) => $retry->call(fn () => $this->permit->release()));
		}
		if ($released === false && $this->renewal() !== null) {
			TaskLease::logLoss($this->name, (string) $this->label, $reason);
		}
		return (bool) $released;
	}

	/**
	 * Laravel's components use the same methods as an application, which wants the exception. Only the caller tells them
	 * apart.
	 *
	 * @param Closure(Retry): mixed $release
	 * @return mixed its result; $unknown if its failure was reported
	 */
	private function releaseOrReport(Closure $release, ?bool $unknown = false): mixed
	{
		$caller = self::caller();
		$afterWork = array_filter(self::RELEASE_AFTER_WORK, static fn (string $class) => is_a($caller, $class, true)) !== [];
		try {
			return $release($this->context->connection->retry($afterWork));
		} catch (FailureException $problem) {
			$afterWork || throw $problem;
			self::report($problem);
			return $unknown;
		}
	}

	/** The class whose method has called this object; '' for a function. */
	private static function caller(): string
	{
		foreach (debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 8) as $frame) {
			if (!in_array($frame['class'] ?? '', [self::class, Uninterrupted::class], true)) {
				return $frame['class'] ?? '';
			}
		}
		return '';
	}

	/** @return bool|null null: this is not the release of the unique job that is being processed */
	private function releaseUnique(Retry $retry, ?string $owner = null): ?bool
	{
		$fullName = $this->longName ?? $this->name;
		if (!str_starts_with($fullName, UniqueJobs::PREFIX)) {
			return null;
		}
		if ($this->context->uniqueJobs->isAnothersLock($this->name, $fullName, $owner !== null)) {
			return false;
		}
		$lock = $this->context->uniqueJobs->lockMeantBy($this->name);
		if ($lock === null || $owner !== null && $owner !== $lock[1]) {
			return null;
		}
		[$name, $owner, $prefix] = $lock;
		$client = $prefix === null || $prefix === $this->context->cachePrefix ? $this->context->client : $this->context->connection->client($prefix, false);
		$released = $retry->releaseToken($client, $name, $owner);
		$this->context->uniqueJobs->unstarted->released($owner);
		return $released;
	}

	/**
	 * Makes the lease last that many seconds from now. A lease is never shortened.
	 *
	 * @param int|float|null $seconds null: as long as it was taken for; 0: the setting redislock.forever
	 * @return bool false: it is not ours any more
	 */
	public function refresh($seconds = null): bool
	{
		$lease = $this->lease($seconds === null ? $this->seconds : $this->leaseSeconds($seconds));
		$first = min($lease, \RedisLock::MAX_TTL);
		if ($this->taken) {
			return $this->patiently(fn () => $this->mutex->renew($first)) && $this->extend($this->owner, $lease);
		}
		return $this->chosen !== null
			&& $this->asOwner($this->chosen, fn (string $name, string $token) => $this->patiently(fn () => $this->context->client->renew($name, $token, $first)) && $this->extend($token, $lease));
	}

	/**
	 * Whoever has the lock loses it, with one exception: the lock of the unique job that is being processed goes only
	 * if it still is the one that was taken for this job. Laravel 11 and 12 call this for both.
	 */
	public function forceRelease(): void
	{
		$this->releaseOrReport(fn (Retry $retry) => $this->releaseUnique($retry) ?? $retry->forceRelease($this->context->client, $this->name));
	}

	/** The owner of the lock, for restoreLock(): what it will be taken with if that is still to come. */
	public function owner(): string
	{
		return $this->owner = $this->chosen ??= $this->owner !== '' ? $this->owner : bin2hex(random_bytes(16));
	}

	/** @param mixed $owner as in Laravel, only a string can be the owner, and null means nobody */
	public function isOwnedBy($owner): bool
	{
		return ($owner === null || is_string($owner)) && $this->isToken($this->getCurrentOwner(), $owner);
	}

	public function isOwnedByCurrentProcess(): bool
	{
		$owner = $this->chosen ?? $this->owner;
		return $owner !== '' && $this->isOwnedBy($owner);
	}

	/**
	 * The fencing token of the lock: larger than that of everybody who had it before. Null before it was taken. A lock from
	 * restoreLock() asks Redis, and has none once its owner has lost it.
	 */
	public function fence(): ?int
	{
		return $this->taken ? $this->mutex->fence() : $this->restored()['fence'] ?? null;
	}

	/** The seconds of lease that are left; 0.0 if it is over. A lock from restoreLock() asks Redis. */
	public function remaining(): float
	{
		return $this->taken ? $this->mutex->remaining() : $this->restored()['remaining'] ?? 0.0;
	}

	/** The name of the connection in config/database.php whose server and prefix the lock has. */
	public function getConnectionName(): string
	{
		return $this->context->connection->name;
	}

	/** @internal */
	public function isHeldAs(string $name): bool
	{
		return $this->name === $name && $this->taken && $this->mutex->isHeld();
	}

	/** @internal */
	public function releaseIfPrivate(): void
	{
		if ($this->chosen === null && $this->taken && $this->remaining() > 0) {
			$this->release();
		}
	}

	protected function getCurrentOwner(): ?string
	{
		return $this->inspect()['token'];
	}

	private function isToken(?string $current, ?string $owner): bool
	{
		return $current === $owner
			|| $current !== null && $owner !== null && $current === $this->context->connection->packed($owner);
	}

	/** @return array{fence: int|null, remaining: float}|null what Redis knows, if the owner that was given has the lock */
	private function restored(): ?array
	{
		$lock = $this->chosen === null ? ['token' => null] : $this->inspect();
		return $lock['token'] !== null && $this->isToken($lock['token'], $this->chosen) ? $lock : null;
	}

	/** @return array<string, mixed> */
	private function inspect(): array
	{
		return $this->patiently(fn () => $this->context->client->inspect($this->name));
	}

	private function patiently(Closure $call): mixed
	{
		return $this->context->connection->retry()->call($call);
	}

	private function take(float $wait, bool $isScoped = false): bool
	{
		$this->refusal === null || throw new InvalidArgumentException($this->refusal);
		$isUnique = str_starts_with($this->longName ?? $this->name, UniqueJobs::PREFIX);
		$isUnique && $this->context->uniqueJobs->releaseUnqueued();
		// Let the failed() method of a job that never started dispatch its successor. JobFailed comes too late for that.
		$failedOwner = $isUnique ? $this->context->uniqueJobs->unstarted->failedOwnerOf($this->name) : null;
		if ($failedOwner !== null) {
			$this->context->connection->retry()->releaseToken($this->context->client, $this->name, $failedOwner);
		}
		$before = [$this->taken, $this->mutex, $this->isScoped];
		// An object that holds the lock is like any other holder. It must not lose what it needs to give it back.
		$isHolder = $this->taken && $this->mutex->isHeld();
		$mutex = $isHolder || $isScoped !== $this->isScoped || $this->isSession ? $this->make(isScoped: $isScoped) : $this->mutex;
		if (!$isHolder) {
			$this->mutex = $mutex;
			$this->isScoped = $isScoped;
		}
		// Also if there is an exception: then only the mutex knows what may have to be given back.
		$this->taken = true;
		$this->context->liveLocks->add($this, $this->name, $this->seconds === 0.0);
		try {
			$fence = $wait > 0
				? $this->context->connection->retry()->acquire($this->attempt($mutex), $wait)
				: $this->tryOnce($mutex);
		} catch (ValueError $problem) {
			throw new InvalidArgumentException($problem->getMessage(), 0, $problem);
		} catch (LostException $lost) {
			// The reply came after the lease had expired, and the message may name the lock.
			throw $this->isSession ? new LostException("The session's lock expired before Redis had granted it") : $lost;
		}
		if ($fence === null) {
			// Another process may have extended an earlier lock of this object, and release() still has to free that.
			[$this->taken, $this->mutex, $this->isScoped] = $before;
			if ($isUnique && KilledDispatch::release($this->context->client, $this->context->connection->retry(), $this->name, $this->longName ?? $this->name)) {
				return $this->take($wait, $isScoped);
			}
			$isUnique && $this->context->uniqueJobs->refused($this->longName ?? $this->name);
			return false;
		}
		$this->mutex = $mutex;
		$this->isScoped = $isScoped;
		$this->owner = $mutex->token() ?? $this->owner;
		if (($this->seconds > Extension::MAX_TTL || $this->permit !== null) && !$this->complete()) {
			return false;
		}
		if ($isUnique) {
			$lease = $this->seconds > 0 ? null : $this->context->forever;
			$this->context->uniqueJobs->follow($this->longName ?? $this->name, new OwnDispatchLock($this->name, $this->owner, $this->context->cachePrefix, $this->context->client, $this->context->connection, $lease));
		}
		return true;
	}

	/** The usual call needs a Retry only after a failure. */
	private function tryOnce(\RedisLock $mutex): ?int
	{
		try {
			return $mutex->acquire(0.0, $this->chosen);
		} catch (FailureException $failure) {
			$again = fn (bool $mayHaveRun): ?int => $this->attempt($mutex)(0.0, $mayHaveRun);
			return $this->context->connection->retry()->resume($failure, $again);
		}
	}

	/**
	 * The extension takes back an unanswered acquisition, unless its owner was chosen. Then that may hold the lock.
	 *
	 * @return Closure(float, bool): ?int as Retry::acquire() takes it
	 */
	private function attempt(\RedisLock $mutex): Closure
	{
		return function (float $wait, bool $mayHaveRun) use ($mutex): ?int {
			$fence = $mutex->acquire($wait, $this->chosen);
			if ($fence !== null || !$mayHaveRun || $this->chosen === null || $mutex !== $this->mutex) {
				return $fence;
			}
			$isOurs = $this->nonce === null || ($this->context->client->inspect($this->name, details: true)['details']['label'] ?? null) === $this->nonce;
			return $isOurs ? $mutex->attach($this->chosen) : null;
		};
	}

	/** Takes what goes with the lock, or else gives the lock back. */
	private function complete(): bool
	{
		$complete = false;
		try {
			return $complete = ($this->renewal() !== null || $this->extend($this->owner, $this->seconds))
				&& ($this->permit === null || $this->patiently(fn () => $this->permit->acquire()) !== null);
		} finally {
			$complete || $this->mutex->release();
		}
	}

	/** Adds the part of a lease that is too long for the extension. */
	private function extend(string $token, float $lease): bool
	{
		return $lease <= \RedisLock::MAX_TTL || $this->context->connection->extend($this->context->cachePrefix . $this->name, $token, $lease);
	}

	/**
	 * The callback's result or exception comes through, whatever happens to the lock afterwards.
	 *
	 * @param string|null $timeout the wait as the caller gave it; null: contention is no exception
	 */
	private function run(float $wait, mixed $callback, ?string $timeout): mixed
	{
		Checkpoints::reach();
		$releases = is_callable($callback);
		$held = false;
		$caller = $releases ? '' : self::caller();
		// A subclass of the middleware may have its own copy of the method.
		$this->isSession = str_starts_with($this->name, 'session:') && is_a($caller, StartSession::class, true);
		try {
			$this->context->liveLocks->inCall[spl_object_id($this)] = $this;
			try {
				// As Uninterrupted::run(), without the cost of a closure.
			} finally {
				$held = $this->take($wait, $releases || in_array($caller, self::RELEASE_IN_FINALLY, true));
			}
			// The job may have lost its own lock during the wait.
			$releases && Checkpoints::reach();
			if ($held) {
				return $releases ? $callback() : true;
			}
			$subject = $this->isSession ? "The session's lock" : "The lock \"$this->name\"";
			return $timeout === null ? false : throw new LockTimeoutException(Printable::text(
				"$subject was still held by {$this->context->liveLocks->holder($this->name)} after "
					. "waiting for $timeout seconds",
			));
		} finally {
			unset($this->context->liveLocks->inCall[spl_object_id($this)]);
			try {
				if ($held && $releases) {
					$this->mutex->release($this->context->confirmRelease);
				}
			} catch (RedisLockException $problem) {
				$this->retryRelease($problem);
			}
		}
	}

	private function retryRelease(RedisLockException $problem): void
	{
		try {
			$problem instanceof FailureException || throw $problem;
			$this->context->connection->retry(afterWork: true)->resume($problem, fn () => $this->mutex->release());
		} catch (RedisLockException $problem) {
			// The work is done, and the lease will end. It is not worth the result, but somebody should know.
			self::report($problem);
		}
	}

	private static function report(Throwable $problem): void
	{
		$container = Container::getInstance();
		if ($container->bound(ExceptionHandler::class)) {
			$container->make(ExceptionHandler::class)->report($problem);
		}
	}

	/**
	 * For a lock that somebody else has taken, maybe a worker that still has Laravel's own driver.
	 *
	 * @param callable(string, string): bool $operation
	 */
	private function asOwner(string $owner, callable $operation): bool
	{
		try {
			if ($operation($this->name, $owner)) {
				return true;
			}
		} catch (ValueError $problem) {
			throw new InvalidArgumentException($problem->getMessage(), 0, $problem);
		}
		$packed = $this->context->connection->packed($owner);
		return $packed !== null && $operation($this->name, $packed);
	}

	/**
	 * What Laravel's own lock takes for a number of seconds, so '5' too. A cast would make 5 of '5 minutes', and 0, which is
	 * the longest lease, of 'abc'.
	 */
	private static function seconds(string $what, mixed $value): float
	{
		if (!is_numeric($value) && !is_bool($value) || is_nan((float) $value)) {
			throw new TypeError(sprintf(
				'The %s of a lock must be a number of seconds, not %s',
				$what,
				is_scalar($value) ? Printable::text(var_export($value, true)) : get_debug_type($value),
			));
		}
		return (float) $value;
	}

	/**
	 * Laravel's own lock holds for ever if the number is negative, as "$deadline - time()" is after the deadline. That
	 * blocks everybody, and a lease that is cut short excludes nobody at its end. So neither happens silently.
	 */
	private function leaseSeconds(mixed $value): float
	{
		$seconds = self::seconds('TTL', $value);
		if ($seconds < 0 || $seconds > $this->context->connection->longestLease()) {
			throw new InvalidArgumentException(sprintf(
				'The TTL of a lock must be 1 to %d seconds, or 0 to use the setting redislock.forever, not %s',
				$this->context->connection->longestLease(),
				Printable::text(var_export($value, true)),
			));
		}
		return $seconds;
	}

	private function lease(float $seconds): float
	{
		return $seconds > 0 ? max(1.0, $seconds) : $this->context->forever;
	}

	private function make(?float $lease = null, bool $isScoped = false): \RedisLock
	{
		try {
			$client = $this->isSession ? $this->context->connection->client($this->context->cachePrefix, false) : $this->context->client;
			if ($lease === null && $this->taskLease !== null && ($renewal = $this->renewal()) !== null) {
				return $client->lock($this->name, $renewal['lease'], $isScoped, $renewal['renewFor'], $this->label);
			}
			$lease ??= min($this->lease($this->seconds), Extension::MAX_TTL);
			// A task can outlive this process, so its lock only names a holder while that holder renews it.
			$label = $this->nonce ?? ($this->taskLease === null ? $this->label : null) ?? KilledDispatch::label($this->longName ?? $this->name);
			$details = $label === null ? [] : ['label' => $label];
			return $client->lock($this->name, $lease, $isScoped, ...$details);
		} catch (ValueError $problem) {
			throw new InvalidArgumentException($problem->getMessage(), 0, $problem);
		}
	}
}
