<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Unique;

use Illuminate\Bus\UniqueLock;
use Illuminate\Cache\DatabaseLock;
use Illuminate\Cache\Lock;
use Illuminate\Contracts\Cache\LockProvider;
use Illuminate\Contracts\Cache\Repository as Cache;
use Illuminate\Events\CallQueuedListener;
use RedisLock\Laravel\Support\CallStack;
use RedisLock\Laravel\Writes\CallbackWatcher;
use ReflectionMethod;

/**
 * A unique job's lock that another cache driver has acquired in a once() callback. If it outlived a rollback, Laravel
 * would drop the dispatch of the retry, and the ID would commit without its follow-up.
 *
 * @internal
 */
final class ForeignDispatchLock extends DispatchLock
{
	/** Not UniqueJobs::FIELD, which would make a worker look for the lock in our own stores. */
	private const FIELD = 'redislock_dispatch';

	private function __construct(string $name, string $owner, private readonly LockProvider $store)
	{
		parent::__construct($name, $owner);
	}

	/** Call it while the job gets its payload. Laravel has discarded the lock by then, so this asks the store. */
	public static function of(object $job): ?self
	{
		if (!CallbackWatcher::isAnyRunning() || !self::hasAcquired($job)) {
			return null;
		}
		$cache = (method_exists($job, 'uniqueVia') ? $job->uniqueVia() : null) ?? app(Cache::class);
		$store = $cache instanceof Cache ? $cache->getStore() : $cache;
		if (!$store instanceof LockProvider) {
			return null;
		}
		$name = UniqueLock::getKey($job);
		$lock = $store->lock($name);
		if (!$lock instanceof Lock || $lock instanceof FollowedLock || self::isRolledBackToo($lock)) {
			return null;
		}
		// A failure must not stop the push, because the lock would then stay without a job.
		$owner = rescue(static fn (): mixed => (new ReflectionMethod($lock, 'getCurrentOwner'))->invoke($lock));
		return is_string($owner) ? new self($name, $owner, $store) : null;
	}

	public function payload(): array
	{
		return [self::FIELD => $this->owner];
	}

	protected function release(): bool
	{
		return (bool) $this->store->restoreLock($this->name, $this->owner)->release();
	}

	/** A plain push, a chain and a batch acquire no lock, so a lock with that name belongs to another dispatch. */
	private static function hasAcquired(object $job): bool
	{
		return $job instanceof CallQueuedListener || CallStack::dispatchedJob() === $job;
	}

	/** Such a lock needs no help, and reading it could take the transaction's snapshot. */
	private static function isRolledBackToo(Lock $lock): bool
	{
		return $lock instanceof DatabaseLock
			&& app('db')->connection($lock->getConnectionName())->transactionLevel() > 0;
	}
}
