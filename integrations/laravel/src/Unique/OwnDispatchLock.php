<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Unique;

use InvalidArgumentException;
use RedisLock\Client;
use RedisLock\Laravel\Config\Extension;
use RedisLock\Laravel\Config\LockConnection;
use Throwable;

/**
 * A unique job's lock that the redislock driver has acquired.
 *
 * @internal
 */
final class OwnDispatchLock extends DispatchLock
{
	/** @param float|null $lease for a lock without uniqueFor; null: the application has said how long it lasts */
	public function __construct(
		string $name,
		string $owner,
		private readonly string $cachePrefix,
		private readonly Client $client,
		private readonly LockConnection $connection,
		private readonly ?float $lease,
	) {
		parent::__construct($name, $owner);
	}

	/**
	 * Laravel takes the lock before it tells anybody the delay. So a lock for which the application has set no end is
	 * extended here: its lease then counts from the end of the delay.
	 *
	 * @throws InvalidArgumentException if no lock can last as long as the delay
	 */
	public function beforePush(object $job, int $delay): void
	{
		try {
			if ($this->lease !== null && $delay > 0) {
				$this->outlast($job, $delay, $delay + $this->lease);
			}
		} catch (Throwable $problem) {
			// The job will not be in the queue. With its lock nobody else could dispatch it for weeks.
			$this->settle();
			$this->client->release($this->name, $this->owner);
			throw $problem;
		}
		parent::beforePush($job, $delay);
	}

	public function payload(): array
	{
		return [UniqueJobs::FIELD => ['name' => $this->name, 'owner' => $this->owner, 'prefix' => $this->cachePrefix]];
	}

	protected function release(): bool
	{
		return $this->connection->retry()->releaseToken($this->client, $this->name, $this->owner);
	}

	private function outlast(object $job, int $delay, float $seconds): void
	{
		if ($seconds > Extension::MAX_TTL && $this->connection->isSharedWithLaravel()) {
			$this->connection->extend($this->cachePrefix . $this->name, $this->owner, $seconds);
			return;
		}
		if ($delay > Extension::MAX_TTL) {
			throw new InvalidArgumentException(sprintf(
				'The unique job %s is delayed for %d seconds, but its lock can last %d seconds at most. Dispatch it '
					. 'later, or set its uniqueFor to the number of seconds after which a duplicate may be dispatched',
				$job::class,
				$delay,
				Extension::MAX_TTL,
			));
		}
		$renew = fn (): bool => $this->client->renew($this->name, $this->owner, min($seconds, Extension::MAX_TTL));
		$this->connection->retry()->call($renew);
	}
}
