<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use BadMethodCallException;
use Illuminate\Cache\FailoverStore;
use Illuminate\Cache\Limiters\ConcurrencyLimiter;
use Illuminate\Cache\RedisStore;
use Illuminate\Console\Scheduling\CacheSchedulingMutex;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Contracts\Redis\Factory;
use RedisLock\Client;
use RedisLock\Common\Retry\Retry;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Laravel\Config\ConfiguredPrefixes;
use RedisLock\Laravel\Config\Extension;
use RedisLock\Laravel\Config\LockConnection;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Queue\JobLabel;
use RedisLock\Laravel\Support\CallStack;
use RedisLock\Laravel\Unique\UniqueJobs;
use RedisLock\Mutex;
use RedisLock\Semaphore;
use ValueError;

use function str_starts_with;

/**
 * Laravel's Redis cache store, with the locks of the extension.
 *
 * @internal
 */
final class Store extends RedisStore
{
	/** Enough stack frames to see through memo() and failover stores, also when one wraps the other. */
	private const WRAPPER_DEPTH = 12;

	/** The fixed TTL of the lock that Laravel takes for onOneServer(). Other locks are spared a look at the stack. */
	private const ONE_SERVER_SECONDS = 3600;

	public readonly bool $confirmRelease;

	private LockConnection $locks;

	/** The store's own setting. The first lock reads it, so that a mistake there does not stop the cache. */
	private mixed $foreverSetting;

	private ?float $forever = null;

	private UniqueJobs $uniqueJobs;

	private LiveLocks $liveLocks;

	private bool $inFailover;

	private bool $renewsTasks;

	private ConfiguredPrefixes $configured;

	private bool $mayHaveTenant = true;

	/** @param array<string, mixed> $config one of cache.stores in config/cache.php */
	public function __construct(Application $app, Factory $redis, #[\SensitiveParameter] array $config)
	{
		$settings = $app->make('config');
		$prefix = $config['prefix'] ?? $settings->get('cache.prefix') ?? '';
		$connection = $config['connection'] ?? 'default';
		parent::__construct($redis, $prefix, $connection, $settings->get('cache.serializable_classes'));
		parent::setLockConnection($config['lock_connection'] ?? $connection);
		$servers = ($config['servers'] ?? null) ?: null;
		$this->locks = new LockConnection($redis, Settings::name($this->lockConnection), $servers);
		$this->foreverSetting = $config['forever'] ?? null;
		$this->uniqueJobs = $app->make(UniqueJobs::class);
		$this->liveLocks = $app->make(LiveLocks::class);
		$confirms = $config['confirm_release'] ?? $settings->get('redislock.confirm_release');
		$this->confirmRelease = Settings::confirmRelease($confirms ?? true);
		$this->inFailover = in_array('failover', array_column((array) $settings->get('cache.stores'), 'driver'), true);
		$this->renewsTasks = TaskLease::isOn();
		$this->configured = $app->make(ConfiguredPrefixes::class);
	}

	/**
	 * @param string $name
	 * @param int|float|null $seconds the lease; 0 or null: the setting redislock.forever
	 * @param string|null $owner
	 */
	public function lock($name, $seconds = 0, $owner = null): Lock
	{
		$name = (string) $name;
		if ($this->inFailover && $this->locks->isSharedWithLaravel() && CallStack::find(FailoverStore::class, 'attemptOnAllStores', self::WRAPPER_DEPTH)) {
			// The failover store moves on only if this method throws, as Laravel's does when phpredis cannot connect.
			$this->lockConnection();
		}
		if ($this->renewsTasks && ($job = CallStack::overlappingJob(self::WRAPPER_DEPTH)) !== null) {
			return $this->taskLock($name, $seconds, JobLabel::of($job));
		}
		// memo(), tags() and the failover store use Laravel's own funnel, which only asks this store for its slot locks.
		$funnel = $owner === null ? null : CallStack::find(ConcurrencyLimiter::class, 'acquire', self::WRAPPER_DEPTH);
		// Laravel makes these names itself, one for each job, cache entry or minute of a task, and nobody reads their fences.
		$fences = $funnel === null && !str_starts_with($name, 'laravel_unique_job:') && !str_starts_with($name, 'illuminate:cache:flexible:lock:')
			&& !str_starts_with($name, 'framework/schedule-');
		[$prefix, $shortName] = $this->locks->split($this->prefix, $name);
		$owner = $owner === null ? null : (string) $owner;
		$longName = $shortName === $name ? null : $name;
		$label = $seconds === self::ONE_SERVER_SECONDS ? self::oneServerLabel() : null;
		$context = $this->context($prefix, $fences, str_starts_with($name, UniqueJobs::PREFIX));
		$lock = new Lock($context, $shortName, $seconds, $owner, $longName, label: $label);
		return $funnel === null ? $lock : $lock->asFunnelSlot($this->funnelPermit($funnel));
	}

	/** @internal A lock that renews the lease of redislock.task_lease while the object lives, for $expiry seconds at most. */
	public function taskLock(string $name, mixed $expiry, string $label): Lock
	{
		[$prefix, $name] = $this->locks->split($this->prefix, $name);
		$lease = TaskLease::seconds();
		// Without a lease, the holder of the lock is unknown, because the task can outlive this process.
		$label = $lease === null ? null : $label;
		return new Lock($this->context($prefix), $name, $expiry, taskLease: $lease, label: $label);
	}

	/**
	 * @internal
	 * @return list<mixed> see LockConnection::clientArguments()
	 */
	public function clientArguments(): array
	{
		return $this->locks->clientArguments($this->getPrefix());
	}

	/** Laravel fires no event before this method and the next two. */
	public function add($key, $value, $seconds)
	{
		Checkpoints::reach();
		return parent::add($key, $value, $seconds);
	}

	public function increment($key, $value = 1)
	{
		Checkpoints::reach();
		return parent::increment($key, $value);
	}

	public function decrement($key, $value = 1)
	{
		Checkpoints::reach();
		return parent::decrement($key, $value);
	}

	/**
	 * Laravel 13 deletes keys in the database of lock_connection: those with the cache prefix, and before 13.51 all of
	 * them. With `servers`, that database has other data and none of the locks.
	 *
	 * @throws BadMethodCallException which cache:clear --locks reports as not supported
	 * @throws \Throwable from Laravel's Redis client
	 */
	public function flushLocks(): bool
	{
		// @phpstan-ignore function.impossibleType (since Laravel 13)
		if (!$this->locks->isSharedWithLaravel() || !method_exists(RedisStore::class, 'flushLocks')) {
			throw new BadMethodCallException(
				'Flushing locks needs Laravel 13 and a cache store without the `servers` option. '
					. 'To release a single lock, use php artisan redislock:release',
			);
		}
		// @phpstan-ignore staticMethod.notFound (since Laravel 13)
		return parent::flushLocks();
	}

	/** The client that makes the locks of this store: the same names, so also the same locks. */
	public function client(): Client
	{
		return $this->locks->client($this->getPrefix());
	}

	/**
	 * What is behind Cache::funnel() and Fenced::atMost(). Cache::lock() of the same name has nothing to do with it. The fences of
	 * holders at the same time keep nobody out of a database, so Redis need not keep them.
	 *
	 * @param float $lease in seconds; 0: the setting redislock.forever
	 */
	public function semaphore(string $name, int $limit, float $lease, float $renewFor = 0.0, ?string $label = null): Semaphore
	{
		[$client, $name] = $this->locate("$name:semaphore", false);
		return $client->semaphore($name, $limit, $lease == 0 ? $this->foreverLease() : $lease, renewFor: $renewFor, label: $label);
	}

	/** @internal The unacquired permit of a funnel. Null where no semaphore is possible: the slots alone keep the limit then. */
	public function funnelPermit(ConcurrencyLimiter $limiter): ?Semaphore
	{
		// The limiter has no methods that tell its settings.
		[$name, $limit, $lease] = (fn (): array => [$this->name, $this->maxLocks, $this->releaseAfter])->call($limiter);
		try {
			return $this->semaphore((string) $name, (int) $limit, (float) min($lease, Extension::MAX_TTL));
		} catch (ValueError) {
			// A quorum, or a limit out of range. An invalid name or lease fails again for the slot.
			return null;
		}
	}

	/** @internal One of the numbered locks of Laravel's funnel. It is released if the process exits. */
	public function funnelSlot(string $name, float $lease): Mutex
	{
		[$client, $name] = $this->locate($name, false);
		return $client->lock($name, $lease == 0 ? $this->foreverLease() : $lease);
	}

	/**
	 * @internal
	 * @return array{Client, string} the client and the name for it, for a name of any length
	 */
	public function locate(string $name, bool $fences = true): array
	{
		[$prefix, $name] = $this->locks->split($this->prefix, $name);
		return [$this->locks->client($prefix, $fences), $name];
	}

	/** @internal See LockConnection::retry(). */
	public function retry(bool $afterWork = false): Retry
	{
		return $this->locks->retry($afterWork);
	}

	/** The text before the name of every lock in Redis: what the command-line tool takes as --prefix. */
	public function lockPrefix(): string
	{
		return $this->locks->prefix($this->getPrefix());
	}

	/** @internal The prefix, if the application has switched to it. Null: its holders are rivals of all others. */
	public function tenant(): ?string
	{
		$prefix = $this->lockPrefix();
		$isTenants = $this->mayHaveTenant && !$this->configured->has($prefix, $this->locks->name ?: 'default');
		return $isTenants ? $prefix : null;
	}

	/** @internal A copy with the same locks, whose prefix names no tenant. */
	public function withoutTenant(): self
	{
		$copy = clone $this;
		$copy->mayHaveTenant = false;
		return $copy;
	}

	/** @return array<string, string> what tells the command-line tool where the locks are. It holds the password. */
	public function toolEnvironment(): array
	{
		return $this->locks->environment($this->getPrefix());
	}

	/**
	 * @param string|null $connection
	 * @return $this
	 */
	public function setLockConnection($connection)
	{
		$this->locks = $this->locks->named(Settings::name($connection ?? $this->connection));
		return parent::setLockConnection($connection);
	}

	/** @param string|int|null $prefix such as a tenant's id */
	public function setPrefix($prefix)
	{
		parent::setPrefix((string) $prefix);
	}

	/** The label makes Redis store which server has won the task. Null: the lock is not for onOneServer(). */
	private static function oneServerLabel(): ?string
	{
		if (CallStack::find(CacheSchedulingMutex::class, 'create', self::WRAPPER_DEPTH) === null) {
			return null;
		}
		return 'onOneServer()' . (app()->bound('env') ? ' in ' . app('env') : '');
	}

	private function context(string $prefix, bool $fences = true, bool $isUnique = false): LockContext
	{
		return new LockContext(
			$this->locks->client($prefix, $fences),
			$prefix,
			$this->locks,
			$this->uniqueJobs,
			$this->liveLocks,
			$isUnique ? Settings::uniqueFor($this->foreverSetting) : $this->foreverLease(),
			$this->confirmRelease,
		);
	}

	private function foreverLease(): float
	{
		return $this->forever ??= Settings::forever($this->foreverSetting);
	}
}
