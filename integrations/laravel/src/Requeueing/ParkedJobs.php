<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Requeueing;

use Illuminate\Database\Query\Builder;
use Illuminate\Database\Query\Expression;
use Illuminate\Queue\Jobs\DatabaseJob;
use Illuminate\Queue\Jobs\RedisJob;
use Illuminate\Support\Carbon;
use RedisLock\Common\Support\ParkedFlag;
use RedisLock\Laravel\Queue\JobsTable;
use RedisLock\Laravel\Queue\QueuedJobs;

/**
 * The jobs that are parked for one lock in the queue of a given job. Each is an ordinary delayed job, and only its
 * delay is ever changed. So no failure here can lose or double a job.
 *
 * @internal
 */
final class ParkedJobs
{
	/** Fewer due rows hold up no queue, so they get their own deliveries. */
	private const MIN_POSTPONED = 5;

	/** How many due rows are searched, because the backlog can have any length. */
	private const MAX_POSTPONED = 1000;

	/** How many rows on each side of the job's own are searched without a flag. */
	private const NEIGHBORS = 100;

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
		private readonly ParkedFlag $flag,
	) {
	}

	/** @return array<string, string|list<string>> what add() needs in the job's payload */
	public function fields(bool $mayBePostponed): array
	{
		if ($this->job instanceof RedisJob) {
			// The job's place in line.
			$place = $this->job->payload()[Contention::PARKED] ?? sprintf('%.6F', microtime(true));
			return [Contention::PARKED => $place];
		}
		// A job that backs off later has another id and more attempts, so neither text matches its row then.
		$row = "$this->tag:{$this->job->getJobId()}";
		return [Contention::PARKED => $mayBePostponed ? [$row, $this->group($this->job->attempts() - 1)] : $row];
	}

	/** Call it after the job's release. A database only needs the flag, because the payload identifies a parked row. */
	public function add(): void
	{
		if ($this->job instanceof RedisJob) {
			$payload = $this->job->getReservedJob();
			$place = (string) (float) (json_decode($payload, true)[Contention::PARKED] ?? 0);
			$this->evaluate($this->job, self::ADD, $this->job->getRawBody(), $place, $payload, $this->longestDelay + 1);
		} else {
			// The job is parked in any case. Clocks differ a little.
			rescue(fn () => $this->flag->setFor($this->longestDelay + 2), report: false);
		}
	}

	/**
	 * Call it after add(). In a database, parked rows go before all later jobs each time that their delay ends, so
	 * hundreds of them would block the queue. They would be refused as this job was, so they are delayed with it.
	 *
	 * @param int $waited seconds since this job first found the lock held
	 */
	public function postponeOthers(int $delay, int $waited): void
	{
		if (!$this->job instanceof DatabaseJob) {
			return;
		}
		$now = Carbon::now()->getTimestamp();
		$attempts = $this->job->attempts();
		$isDue = static fn (Builder $rows) => $rows->whereNull('reserved_at')->where('available_at', '<=', $now);
		$due = $this->rows()->where($isDue)->orderBy('id')->limit(self::MAX_POSTPONED)->pluck('id');
		$ids = JobsTable::of($this->job)->whereIntegerInRaw('id', $due)->where('attempts', $attempts)
			->where('payload', 'like', self::pattern("{$this->group($attempts)}\""))->pluck('id');
		if (count($ids) < self::MIN_POSTPONED) {
			return;
		}
		// Some holders wake nobody. So the jobs return one by one, about when their own doubling delays would end.
		$spread = max(0, min($waited, $this->longestDelay - $delay));
		$time = sprintf('%d + (id - %d) %% %d', $now + $delay, $ids->min(), $spread + 1);
		// By primary key alone: through the index of the queue, MySQL could deadlock with a worker's DELETE.
		$rows = JobsTable::of($this->job)->whereIntegerInRaw('id', $ids)->where($isDue);
		JobsTable::updateByPrimaryKey($rows, ['available_at' => new Expression($time)]);
	}

	/**
	 * Moves the job that was parked first to the front of the queue.
	 *
	 * @param callable(): bool $isWanted asked only if a job may be parked
	 * @param bool $wasParked this job has been parked itself, so others may be, even if the flag has gone
	 */
	public function wakeOne(callable $isWanted, bool $wasParked = false): void
	{
		if ($this->job instanceof RedisJob) {
			if ($this->evaluate($this->job, "return redis.call('EXISTS', KEYS[1])") && $isWanted()) {
				$this->evaluate($this->job, self::WAKE);
			}
			return;
		}
		$now = Carbon::now()->getTimestamp();
		if ($wasParked || rescue($this->flag->isSet(...), false, report: false)) {
			$ids = $isWanted() ? $this->findInQueue($now) : [];
		} else {
			$ids = $this->findAmongNeighbors($now);
			$ids = $ids !== [] && $isWanted() ? $ids : [];
		}
		foreach ($ids as $id) {
			$row = $this->rows()->where('id', $id)->where('payload', 'like', self::pattern("$this->tag:$id\""));
			if ($row->where('available_at', '>', $now)->update(['available_at' => $now]) > 0) {
				return;
			}
		}
	}

	/** @return array<int|string> the IDs of the first rows that may be parked for the lock */
	private function findInQueue(int $now): array
	{
		// Parked rows lie before the backlog. Counting ready rows too ends the search there, however long it is.
		$rows = $this->rows()->whereNull('reserved_at')->where('available_at', '<=', $now + $this->longestDelay)
			->where(fn (Builder $rows) => $rows->where('available_at', '<=', $now)
				->orWhere('payload', 'like', self::pattern("$this->tag:")))
			->orderBy('id')->limit(20)->pluck('available_at', 'id');
		return $rows->filter(static fn (int|string $at): bool => $at > $now)->keys()->all();
	}

	/**
	 * A row has no flag if Redis has lost it, or if version 2.0 has parked the row. Workers take rows in the order of
	 * their IDs, so a job that has met this one is usually among the next rows that still exist.
	 *
	 * @return array<int|string> as findInQueue()
	 */
	private function findAmongNeighbors(int $now): array
	{
		// With this condition in WHERE, the limit would not bound the search.
		$isParked = 'queue = ? and reserved_at is null and available_at between ? and ? and payload like ?';
		$values = [$this->job->getQueue(), $now + 1, $now + $this->longestDelay, self::pattern("$this->tag:")];
		$side = fn (string $operator, string $direction): Builder => JobsTable::of($this->job)
			->selectRaw("case when $isParked then id end as parked", $values)
			->where('id', $operator, $this->job->getJobId())->orderBy('id', $direction)->limit(self::NEIGHBORS);
		$neighbors = $side('<', 'desc')->unionAll($side('>', 'asc'));
		return $neighbors->newQuery()->useWritePdo()->fromSub($neighbors, 'neighbors')
			->whereNotNull('parked')->orderBy('parked')->pluck('parked')->all();
	}

	/** Matches the start of a value in our field. A job's text cannot imitate the key, as JSON escapes quotes. */
	private static function pattern(string $value): string
	{
		return '%"' . Contention::PARKED . "\":%\"$value%";
	}

	/** Names the jobs that may be postponed together. $attempts is the count after the refund. */
	private function group(int $attempts): string
	{
		return "$this->tag-$this->longestDelay-$attempts";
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
		return JobsTable::of($this->job)->where('queue', $this->job->getQueue());
	}
}
