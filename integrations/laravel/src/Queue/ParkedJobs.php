<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Queue;

use Illuminate\Database\Query\Builder;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Queue\Jobs\DatabaseJob;
use Illuminate\Queue\Jobs\Job;
use Illuminate\Queue\Jobs\RedisJob;
use Illuminate\Support\Carbon;
use RedisLock\Laravel\Unique\QueuedJobs;
use ReflectionProperty;

/**
 * The jobs that are parked for one lock in the queue of a given job. Each is an ordinary delayed job, and waking it
 * only ends its delay. So no failure here can lose or double a job.
 *
 * @internal
 */
final class ParkedJobs
{
	private const FIELD = Contention::PARKED;

	/** How many rows a wake-up tries. */
	private const CANDIDATES = 20;

	/** How many of the table's newest rows it searches if the queue has a backlog. */
	private const NEWEST = 200;

	/** A job that is parked again replaces its earlier entry. */
	private const ADD = <<<'LUA'
		redis.call('ZREM', KEYS[1], ARGV[1])
		redis.call('ZADD', KEYS[1], ARGV[2], ARGV[3])
		return redis.call('EXPIRE', KEYS[1], ARGV[4])
		LUA;

	/** Skips the jobs that are no longer delayed. The last key wakes a worker that blocks. */
	private const WAKE = <<<'LUA'
		for _ = 1, 1000 do
			local job = redis.call('ZPOPMIN', KEYS[1])[1]
			if not job then break end
			if redis.call('ZREM', KEYS[2], job) == 1 then
				redis.call('LPUSH', KEYS[3], job)
				return redis.call('RPUSH', KEYS[4], 1)
			end
		end
		return 0
		LUA;

	/**
	 * @param string $tag identifies the lock, in hexadecimal digits
	 * @param int $longestDelay in seconds
	 */
	public function __construct(
		private readonly RedisJob|DatabaseJob $job,
		private readonly string $tag,
		private readonly int $longestDelay,
	) {
	}

	/** @return array<string, string> what add() needs in the job's payload */
	public function fields(): array
	{
		// In Redis, the job's place in line. In a database, what changes if the job backs off later: its id or tries.
		return [self::FIELD => match (true) {
			$this->job instanceof RedisJob => $this->job->payload()[self::FIELD] ?? sprintf('%.6F', microtime(true)),
			$this->hasDeadline() => "$this->tag:{$this->job->getJobId()}",
			default => "$this->tag-" . ($this->job->attempts() - 1),
		}];
	}

	/** Releases the job for $delay seconds. */
	public function add(int $delay): void
	{
		if ($this->job instanceof DatabaseJob && $this->hasDeadline()) {
			$this->releaseInPlace($this->job, $delay);
			return;
		}
		$this->job->release($delay);
		if ($this->job instanceof RedisJob) {
			$payload = $this->job->getReservedJob();
			$place = (string) (float) (json_decode($payload, true)[self::FIELD] ?? 0);
			$this->evaluate($this->job, self::ADD, $this->job->getRawBody(), $place, $payload, $this->longestDelay + 1);
		}
	}

	/**
	 * Ends the delay of the job that was parked first. In Redis, it goes to the front of the queue.
	 *
	 * @param callable(): bool $isWanted asked only if a job may be parked
	 */
	public function wakeOne(callable $isWanted): void
	{
		if ($this->job instanceof RedisJob) {
			if ($this->evaluate($this->job, "return redis.call('EXISTS', KEYS[1])") && $isWanted()) {
				$this->evaluate($this->job, self::WAKE);
			}
			return;
		}
		$now = Carbon::now()->getTimestamp();
		$delayed = $this->candidates($now);
		foreach ($delayed !== [] && $isWanted() ? $delayed : [] as $id => $tries) {
			$row = $this->rows()->where('id', $id)->where(fn (Builder $row) => $row
				->where('payload', 'like', "%\"$this->tag-$tries\"%")
				->orWhere('payload', 'like', "%\"$this->tag:$id\"%"));
			if ($row->where('available_at', '>', $now)->update(['available_at' => $now]) > 0) {
				return;
			}
		}
	}

	private function hasDeadline(): bool
	{
		return (bool) $this->job->retryUntil();
	}

	/** Laravel's release() inserts a new row behind the backlog, where a job can miss its deadline. */
	private function releaseInPlace(DatabaseJob $job, int $delay): void
	{
		// @phpstan-ignore property.notFound (the record has the row's columns)
		$this->rows()->where('id', $job->getJobId())->where('reserved_at', $job->getJobRecord()->reserved_at)->update([
			'payload' => $job->getRawBody(),
			'attempts' => $job->attempts(),
			'reserved_at' => null,
			'available_at' => Carbon::now()->getTimestamp() + $delay,
		]);
		(new ReflectionProperty(Job::class, 'released'))->setValue($job, true);
	}

	/** @return array<int|string> by id, the used tries of some delayed rows that name the lock */
	private function candidates(int $now): array
	{
		$rows = $this->rows()->whereNull('reserved_at')->where('available_at', '<=', $now + $this->longestDelay)
			->orderBy('id')->limit(self::CANDIDATES);
		$namesLock = fn (Builder $rows) => $rows->where('payload', 'like', "%\"$this->tag%");
		// Counting ready rows too ends the search at a backlog, however long it is.
		$first = $rows->clone()
			->where(fn (Builder $rows) => $rows->where('available_at', '<=', $now)->orWhere($namesLock))
			->get(['id', 'available_at', 'attempts']);
		$delayed = $first->where('available_at', '>', $now);
		if ($delayed->isEmpty() && count($first) === self::CANDIDATES) {
			// A parked job goes to the end of the queue, and the backlog may be done long before its delay.
			$start = $rows->newQuery()->from($rows->from)->useWritePdo()->max('id') - self::NEWEST;
			$delayed = $rows->where('id', '>', $start)->where('available_at', '>', $now)->where($namesLock);
		}
		return $delayed->pluck('attempts', 'id')->all();
	}

	/** The keys begin with that of the queue, so they share its slot in a cluster. */
	private function evaluate(RedisJob $job, string $script, string|int ...$arguments): mixed
	{
		$queue = QueuedJobs::redisKey($job->getRedisQueue(), $job->getQueue());
		$keys = ["$queue:parked:$this->tag", "$queue:delayed", $queue, "$queue:notify"];
		// @phpstan-ignore-next-line Laravel's eval() has other parameters than that of phpredis
		return $job->getRedisQueue()->getConnection()->eval($script, count($keys), ...$keys, ...$arguments);
	}

	private function rows(): Builder
	{
		$queue = (new ReflectionProperty(DatabaseJob::class, 'database'))->getValue($this->job);
		$table = (new ReflectionProperty(DatabaseQueue::class, 'table'))->getValue($queue);
		return $queue->getDatabase()->table($table)->useWritePdo()->where('queue', $this->job->getQueue());
	}
}
