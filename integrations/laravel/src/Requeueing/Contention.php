<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Requeueing;

use Illuminate\Queue\Events\JobRetryRequested;
use Illuminate\Queue\Jobs\DatabaseJob;
use Illuminate\Queue\Jobs\DatabaseJobRecord;
use Illuminate\Queue\Jobs\FakeJob;
use Illuminate\Queue\Jobs\Job;
use Illuminate\Queue\Jobs\RedisJob;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Support\Carbon;
use LogicException;
use RedisLock\Laravel\Queue\QueuedJobs;
use RedisLock\Laravel\Support\Mock;
use ReflectionProperty;

/**
 * Refunds the attempt of a job that found its lock held, for Fenced::writes() and requeueFor().
 *
 * Laravel has no API for that, and a dispatched copy would advance the job's chain and batch and free its unique lock.
 * So this edits the reserved job, which Laravel then releases as usual.
 *
 * @internal
 */
final class Contention
{
	/**
	 * The payload field that marks a snoozed job. It must be removed when that snooze ends, or a wake-up could cut
	 * short a later delay of the job.
	 */
	public const SNOOZED = 'redislock_parked';

	private const FIELD = 'redislock_contention';

	private const HAD_LOCK = 'redislock_had_lock';

	private const DEFAULT_SECONDS = 86400;

	/** Replaces the reserved job in one atomic step, so that a killed worker neither loses nor duplicates the job. */
	private const REPLACE = <<<'LUA'
		local score = redis.call('ZSCORE', KEYS[1], ARGV[1])
		if not score then return 0 end
		redis.call('ZADD', KEYS[1], score, ARGV[2])
		return redis.call('ZREM', KEYS[1], ARGV[1])
		LUA;

	public readonly int $refunds;

	/** The Unix time at which the job first found its lock held. For a job without refunds, it is the current time. */
	public readonly int $since;

	/**
	 * Whether the job has had its lock, and was requeued only to get current models. dontRelease() must not drop such a
	 * job.
	 */
	public bool $hadLock;

	/** @param array<mixed> $payload */
	private function __construct(
		public readonly RedisJob|DatabaseJob $job,
		private readonly int $seconds,
		array $payload,
	) {
		$record = $payload[self::FIELD] ?? null;
		// Ignore a record that Horizon's Retry has copied from the failed job. That button fires no event, but its copy
		// names the failed job in "retry_of".
		$isCurrent = $record !== null && ($record[2] ?? null) === ($payload['retry_of'] ?? null);
		[$this->since, $this->refunds] = $isCurrent ? $record : [Carbon::now()->getTimestamp(), 0];
		$this->hadLock = $isCurrent && ($payload[self::HAD_LOCK] ?? false);
	}

	/**
	 * @param array<mixed> $payload the job's decoded payload
	 * @return self|null null: the job is not in a real queue
	 */
	public static function of(mixed $job, int $seconds, array $payload): ?self
	{
		return match (true) {
			Mock::is($job) => null,
			$job instanceof RedisJob, $job instanceof DatabaseJob => new self($job, $seconds, $payload),
			!$job instanceof Job, $job instanceof SyncJob, $job instanceof FakeJob => null,
			default => throw new LogicException(sprintf(
				'requeueFor() needs a redis or database queue, but the connection "%s" uses another driver. '
					. 'Remove requeueFor(), and define retryUntil() and $maxExceptions on the job instead.',
				$job->getConnectionName(),
			)),
		};
	}

	/**
	 * Returns the Contention for a job without requeueFor(), or null if its queue is not supported.
	 *
	 * @param array<mixed>|null $payload the job's payload, if the caller has decoded it
	 */
	public static function byDefault(mixed $job, ?array $payload = null): ?self
	{
		return self::knows($job) ? new self($job, self::DEFAULT_SECONDS, $payload ?? $job->payload()) : null;
	}

	/**
	 * Whether this is exactly Laravel's RedisJob or DatabaseJob. A subclass, such as the one for MongoDB, may store its
	 * jobs differently.
	 *
	 * @phpstan-assert-if-true =RedisJob|DatabaseJob $job
	 */
	public static function knows(mixed $job): bool
	{
		return in_array(get_debug_type($job), [RedisJob::class, DatabaseJob::class], true);
	}

	/**
	 * Removes our fields from a job that queue:retry queues again. That command resets the attempts, so the waiting
	 * time starts again too.
	 */
	public static function reset(JobRetryRequested $event): void
	{
		$payload = json_decode($event->job->payload);
		if (isset($payload->{self::FIELD})) {
			unset($payload->{self::FIELD}, $payload->{self::SNOOZED});
			$event->job->payload = self::encode($payload);
		}
	}

	/** Returns the seconds since the job first found a lock held. */
	public function secondsWaited(): int
	{
		return Carbon::now()->getTimestamp() - $this->since;
	}

	/** Returns the time from which a busy lock uses up the job's tries. */
	public function end(): int
	{
		return $this->since + $this->seconds;
	}

	/** Whether the job has retryUntil(), or a requeueFor() that is shorter than the default. */
	public function hasDeadline(): bool
	{
		return $this->job->retryUntil() || $this->seconds < self::DEFAULT_SECONDS;
	}

	/**
	 * @param array<string, string|list<string>> $fields to add to the payload
	 * @return int $delay, shortened so that the job returns no later than end(). After end(), nothing is refunded or
	 *        shortened
	 */
	public function refund(int $delay, array $fields = []): int
	{
		$left = $this->end() - Carbon::now()->getTimestamp();
		if ($left <= 0) {
			return $delay;
		}
		// Start from the raw body. Unlike the reserved copy of a Redis job, the raw body does not count this attempt
		// yet.
		$payload = json_decode($this->job->getRawBody(), flags: JSON_THROW_ON_ERROR);
		$payload->{self::FIELD} = [$this->since, $this->refunds + 1, ...(array) ($payload->retry_of ?? [])];
		unset($payload->{self::HAD_LOCK}, $payload->{self::SNOOZED});
		if ($this->hadLock) {
			$payload->{self::HAD_LOCK} = true;
		}
		foreach ($fields as $name => $value) {
			$payload->$name = $value;
		}
		if ($this->job instanceof RedisJob) {
			self::replaceInRedis($this->job, self::encode($payload));
		} else {
			$row = (new ReflectionProperty(DatabaseJobRecord::class, 'record'))->getValue($this->job->getJobRecord());
			$row->payload = self::encode($payload);
			$row->attempts--;
		}
		return min($delay, $left);
	}

	private static function replaceInRedis(RedisJob $job, string $payload): void
	{
		$queue = $job->getRedisQueue();
		$key = QueuedJobs::redisKey($queue, $job->getQueue()) . ':reserved';
		// @phpstan-ignore-next-line Laravel's eval() has other parameters than that of phpredis
		if ($queue->getConnection()->eval(self::REPLACE, 1, $key, $job->getReservedJob(), $payload)) {
			(new ReflectionProperty(RedisJob::class, 'reserved'))->setValue($job, $payload);
		}
	}

	private static function encode(mixed $payload): string
	{
		return json_encode($payload, JSON_THROW_ON_ERROR | JSON_UNESCAPED_UNICODE | JSON_PRESERVE_ZERO_FRACTION);
	}
}
