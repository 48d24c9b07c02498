<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Illuminate\Events\CallQueuedListener;
use LogicException;
use RedisLock\Common\Retry\Cause;
use RedisLock\Common\Retry\Release;
use RedisLock\Common\Retry\Retry;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Printable;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Config\Extension;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\LostException;
use RedisLock\Mutex;
use RedisLock\Pdo\Table\Claim;
use Throwable;
use WeakMap;

/**
 * Finds the locks of a job among the running ones, and gives them back. They are kept beside the job and not in it, so
 * that they are never serialized with it.
 *
 * @internal
 */
final class Fences
{
	/** Instead of the name of a lock, for a test of a job whose middleware does not say it. */
	private const ANY = '';

	/** @var WeakMap<object, array<string, RunningLock>>|null job => name => what withFence() has given. Nothing ends those */
	private static ?WeakMap $given = null;

	/** What a test has given is over when the middleware takes the lock. */
	public static function takeBack(object $job, string $name): void
	{
		if (isset(self::$given[$job])) {
			self::$given[$job] = array_diff_key(self::$given[$job], [self::ANY => null, $name => null]);
		}
	}

	/**
	 * Gives a job its fence in a unit test, where no middleware does it. Without a name: for each lock of its middleware.
	 *
	 * @param array<string, int|null> $limits those locks, each with its atMost()
	 */
	public static function give(object $job, ?string $name, ?int $fence, array $limits): void
	{
		self::$given ??= new WeakMap();
		foreach ($name === null ? array_keys($limits) ?: [self::ANY] : [$name] as $one) {
			$lock = new LocalFence(new ArrayStore(), (string) $one, Extension::MAX_TTL, $limits[$one] ?? null, $fence);
			$lock->acquire();
			self::$given[$job] = [$one => new RunningLock((string) $one, $lock, $limits[$one] ?? null)] + (self::$given[$job] ?? []);
		}
	}

	/** For a test that calls handle() itself: the claim that withFence() has given, or else a new one. */
	public static function inTest(object $job, string $name): Claim
	{
		$running = self::ownLocks($job)[$name] ?? new RunningLock($name, new LocalFence(new ArrayStore(), $name, Extension::MAX_TTL));
		if ($running->lock->fence() === null) {
			$running->lock->acquire();
		}
		return self::claim($running);
	}

	/**
	 * The job is done by then, so it has no say in this any more.
	 *
	 * @param float $lease in seconds, as the job took it
	 * @param float $worked the seconds for which the job has run under the lock
	 * @param bool $told a loss needs no report, because the job has failed for it, or had ended before it
	 * @param float $minHold as for GuardedMutex::release()
	 * @param Retry|null $retry null: do not wait for a stalled Redis
	 * @param 'job'|'callback' $work what the reports call the code that held the lock
	 */
	public static function giveBack(
		GuardedMutex|LocalFence $lock,
		string $name,
		float $lease = 0,
		float $worked = 0,
		bool $told = false,
		float $minHold = 0.0,
		?Retry $retry = null,
		string $work = 'job',
	): void {
		try {
			$inTime = $lock->isHeld();
			// Only the lock knows whether its lease expired or a renewal found it gone.
			$knowsCause = !$lock instanceof LocalFence && (Capabilities::renews() || $worked < $lease);
			$reason = !$inTime && !$told && $knowsCause ? Cause::ofLoss($lock) : null;
			if ($lock instanceof LocalFence && $worked < $lease) {
				$reason = 'it was released by force, or a test has let it expire';
			}
			$released = $lock instanceof LocalFence
				? $lock->release(minHold: $minHold)
				: Release::run($lock, $retry, $worked, $minHold);
			if (!$released && $lock instanceof LocalFence && !$lock->store instanceof ArrayStore) {
				report(
					Printable::text("The lock \"$name\" was lost before the $work was done: this cache store, ")
						. 'which is only allowed for local development, does not renew locks',
				);
			} elseif (!$released && !$told) {
				report(new LostException(Printable::text("The lock \"$name\" was lost before the $work was done: " . ($inTime
					? 'its TTL had not ended, so it was released by force or Redis lost it '
						. '(run "redislock doctor" to check the server)'
					: lcfirst($reason ?? self::whyExpired($worked, $lease, $work)))
					. '. Another ' . ($work === 'job' ? 'job' : 'holder') . ' may have run at the same time. '
					. 'Fenced writes are safe, but other writes, mail and HTTP calls are not')));
			}
		} catch (Throwable $problem) {
			// Whether the job has failed is not a matter of its lock. The lease will end.
			report($problem);
		}
	}

	/** @throws LogicException if the job has no such lock now */
	public static function of(object $job, ?string $name): Mutex|LocalFence
	{
		return self::find($job, $name)->lock;
	}

	private static function find(object $job, ?string $name): RunningLock
	{
		$locks = self::locksOf($job);
		if ($name !== null) {
			return $locks[$name] ?? $locks[self::ANY] ?? throw new LogicException(sprintf(
				'%s does not hold the lock "%s". Add new Fenced(\'%2$s\') to its middleware, and use the lock only '
					. 'while handle() runs. In a test that calls handle() directly, call withFence() first',
				$job::class,
				Printable::text($name),
			));
		}
		return match (count($locks)) {
			0 => throw new LogicException(sprintf(
				'%s has no fencing token. Add the Fenced middleware, and use the token only while handle() runs. '
					. 'In a test that calls handle() directly, call withFence() first',
				$job::class,
			)),
			1 => reset($locks),
			default => throw new LogicException(sprintf(
				'%s holds several locks, so you must pass one of their names: %s',
				$job::class,
				Printable::text(implode(', ', array_keys($locks))),
			)),
		};
	}

	/**
	 * The fences by which a database can tell late jobs: those of all locks that the job does not share with others.
	 *
	 * @return list<Claim>
	 * @throws LogicException if there is none
	 */
	public static function exclusive(object $job): array
	{
		$locks = array_filter(self::locksOf($job), static fn (RunningLock $running) => $running->limit === null);
		$locks !== [] || throw new LogicException(sprintf(
			'%s has no fencing token for the database. Add the Fenced middleware without atMost(), and use the token '
				. 'only while handle() runs. In a test that calls handle() directly, call withFence() first',
			$job::class,
		));
		return array_map(self::claim(...), array_values($locks));
	}

	/** The same object for as long as the job has the lock, so that a connection claims only once. */
	public static function claim(RunningLock $running): Claim
	{
		if ($running->claim !== null) {
			return $running->claim;
		}
		[$name, $lock, $prefix] = [$running->name, $running->lock, $running->prefix];
		if ($lock instanceof LocalFence) {
			// Rows of their own, so that the fences of a laptop's clock and those of Redis never refuse each other.
			$name .= $lock->store instanceof ArrayStore ? '' : ' (local)';
			$prefix ??= Settings::isOn('fence_by_prefix') ? (string) ($lock->store->getPrefix() ?: config('cache.prefix')) : null;
		}
		return $running->claim = new Claim($name, (int) $lock->fence(), $prefix, $running->tenant);
	}

	/** The fencing token with which the job began. A lock that was acquired again after a loss has a later one. */
	public static function token(object $job, ?string $name): int
	{
		$running = self::find($job, $name);
		return $running->claim->fence ?? (int) $running->lock->fence();
	}

	/** The job of this process that has the lock. Permits do not count, because they block no Cache::lock(). */
	public static function holder(string $name): ?object
	{
		foreach (RunningLock::all() as $running) {
			if ($running->name === $name && $running->limit === null && $running->lock->isHeld()) {
				return $running->holder;
			}
		}
		return null;
	}

	/** For a job that has run too long: its worker is about to end without any `finally`. */
	public static function releaseAll(): void
	{
		foreach (RunningLock::all() as $running) {
			// Not one that the job is still waiting for.
			if ($running->lock->isHeld()) {
				self::giveBack($running->lock, $running->name, worked: hrtime(true) / 1e9 - $running->acquiredAt);
			}
		}
	}

	/** @return array<string, RunningLock> */
	private static function locksOf(object $job): array
	{
		$locks = self::ownLocks($job);
		// An event listener in the queue: the middleware has seen the job that calls it.
		foreach ($locks === [] ? RunningLock::all() : [] as $running) {
			if ($running->holder instanceof CallQueuedListener && $job instanceof $running->holder->class) {
				return self::ownLocks($running->holder);
			}
		}
		return $locks;
	}

	/** @return array<string, RunningLock> by name, the innermost last */
	private static function ownLocks(object $job): array
	{
		$own = array_filter(RunningLock::all(), static fn (RunningLock $running) => $running->holder === $job);
		return (self::$given[$job] ?? []) + array_column($own, null, 'name');
	}

	private static function whyExpired(float $worked, float $lease, string $work): string
	{
		$facts = sprintf('the %s ran for %.1f s, but the lock had a TTL of %s s', $work, $worked, $lease);
		if (Capabilities::renews()) {
			return "$facts and could not be renewed. Set a longer TTL with expireAfter() to survive longer outages";
		}
		$remedy = $work === 'job'
			? 'If you omit expireAfter() and the job has a timeout, the lock lasts until that timeout'
			: 'Set a longer TTL with expireAfter()';
		return "$facts and was not renewed automatically, because the redislock extension is not loaded. $remedy";
	}
}
