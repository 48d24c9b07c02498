<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Requeueing;

use Closure;
use Illuminate\Database\Query\Builder;
use Illuminate\Database\Query\Expression;
use Illuminate\Queue\Jobs\DatabaseJob;
use Illuminate\Queue\Jobs\RedisJob;
use Illuminate\Support\Carbon;
use RedisLock\Common\Retry\Release;
use RedisLock\Common\Support\SnoozedFlag;
use RedisLock\Laravel\Queue\JobsTable;
use RedisLock\Laravel\Queue\QueuedJobs;

/**
 * The jobs that are snoozed for one lock in the queue of a given job. A snoozed job is an ordinary delayed job, and
 * this class only ever changes its delay. So no failure here can lose or duplicate a job.
 *
 * @internal
 */
final class SnoozedJobs
{
	/**
	 * The fewest due rows that postponeOthers() delays. Fewer rows do not hold up a queue, so they are delivered as
	 * usual.
	 */
	private const MIN_POSTPONED = 5;

	/** How many due rows are searched, because the backlog can have any length. */
	private const MAX_POSTPONED = 1000;

	/** How many rows before and after the job's own row are searched if the lock has no SnoozedFlag. */
	private const NEIGHBORS = 100;

	/** Adds a job to the lock's list of snoozed jobs. A job that is snoozed again replaces its earlier entry. */
	private const ADD = <<<'LUA'
		redis.call('ZREM', KEYS[1], ARGV[1])
		redis.call('ZADD', KEYS[1], ARGV[2], ARGV[3])
		return redis.call('EXPIRE', KEYS[1], ARGV[4])
		LUA;

	/**
	 * Wakes the first job of the list that is still delayed. A push to the last key wakes a worker that is blocked on
	 * the queue.
	 */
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
	 * @param Closure(): bool $isFree whether the lock is free now
	 */
	public function __construct(
		private readonly RedisJob|DatabaseJob $job,
		private readonly string $tag,
		private readonly int $longestDelay,
		private readonly SnoozedFlag $flag,
		private readonly Closure $isFree,
	) {
	}

	/** @return array<string, string|list<string>> the payload fields that mark the job as snoozed */
	public function fields(bool $mayBePostponed): array
	{
		if ($this->job instanceof RedisJob) {
			// Keep the job's place in line, which is the time at which it was first snoozed.
			$place = $this->job->payload()[Contention::SNOOZED] ?? sprintf('%.6F', microtime(true));
			return [Contention::SNOOZED => $place];
		}
		// Include the row's ID. If the job is later released with an ordinary backoff, it gets another ID and more
		// attempts, so that neither the ID nor the group in this field matches its row any more.
		$row = "$this->tag:{$this->job->getJobId()}";
		return [Contention::SNOOZED => $mayBePostponed ? [$row, $this->group($this->job->attempts() - 1)] : $row];
	}

	/**
	 * Registers the job as snoozed. Call it after the job's release. A database queue only needs the SnoozedFlag,
	 * because the payload identifies a snoozed row.
	 */
	public function add(): void
	{
		if ($this->job instanceof RedisJob) {
			$payload = $this->job->getReservedJob();
			$place = (string) (float) (json_decode($payload, true)[Contention::SNOOZED] ?? 0);
			$this->evaluate($this->job, self::ADD, $this->job->getRawBody(), $place, $payload, $this->longestDelay + 1);
		} else {
			// Ignore a failure, because the job is snoozed even without the flag. Add two seconds, because clocks
			// differ a little.
			rescue(fn () => $this->flag->setFor($this->longestDelay + 2), report: false);
		}
	}

	/**
	 * Delays the other due rows that are snoozed for this lock, because they would find the lock busy just as this job
	 * did. Call it after add(). In a database queue, snoozed rows go before all later jobs each time that their delay
	 * ends, so hundreds of them would block the queue.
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
		// Spread the delays, because some holders wake nobody. The jobs then return one by one, about when their own
		// doubling delays would end.
		$spread = max(0, min($waited, $this->longestDelay - $delay));
		$time = sprintf('%d + (id - %d) %% %d', $now + $delay, $ids->min(), $spread + 1);
		// Update by primary key alone. If MySQL used the index of the queue, the update could deadlock with a worker's
		// DELETE.
		$rows = JobsTable::of($this->job)->whereIntegerInRaw('id', $ids)->where($isDue);
		JobsTable::updateByPrimaryKey($rows, ['available_at' => new Expression($time)]);
	}

	/**
	 * For each lock, moves the job that was snoozed first to the front of the queue. If a lock is held again, none of
	 * its jobs is woken, because it would only be snoozed again.
	 *
	 * @param non-empty-list<self> $locks the objects for all locks of one job
	 * @param bool $wasSnoozed whether this job has been snoozed itself. If so, other jobs may be snoozed too, even if
	 *        the SnoozedFlag is gone
	 */
	public static function wakeOneOfEach(array $locks, bool $wasSnoozed): void
	{
		$job = $locks[0]->job;
		if ($job instanceof RedisJob) {
			$hasAny = count($locks) === 1 || self::anyInRedis($job, $locks);
			foreach ($hasAny ? $locks : [] as $lock) {
				if (self::anyInRedis($job, [$lock]) && ($lock->isFree)()) {
					$lock->evaluate($job, self::WAKE);
				}
			}
			return;
		}
		$now = Carbon::now()->getTimestamp();
		$flagged = $wasSnoozed ? $locks : self::withFlag($locks);
		$candidates = self::ifAny($flagged, static fn (array $tags): array => $locks[0]->findInQueue($now, $tags));
		foreach ($candidates as $lock) {
			$lock->wakeRow(($lock->isFree)() ? $lock->findInQueue($now, [$lock->tag]) : [], $now);
		}
		$others = array_diff_key($locks, $flagged);
		$candidates = self::ifAny(
			$others,
			static fn (array $tags): array => $locks[0]->findAmongNeighbors($now, $tags),
		);
		foreach ($candidates as $lock) {
			$ids = $lock->findAmongNeighbors($now, [$lock->tag]);
			$lock->wakeRow($ids !== [] && ($lock->isFree)() ? $ids : [], $now);
		}
	}

	/** @param non-empty-list<self> $locks */
	private static function anyInRedis(RedisJob $job, array $locks): bool
	{
		$queue = QueuedJobs::redisKey($job->getRedisQueue(), $job->getQueue());
		$keys = array_map(static fn (self $lock): string => "$queue:parked:$lock->tag", $locks);
		$script = "return redis.call('EXISTS', unpack(KEYS))";
		// @phpstan-ignore-next-line Laravel's eval() has other parameters than that of phpredis
		return (bool) $job->getRedisQueue()->getConnection()->eval($script, count($keys), ...$keys);
	}

	/**
	 * Returns the locks whose SnoozedFlag is set. A failure ends the search, because each further flag would wait for
	 * Redis again.
	 *
	 * @param list<self> $locks
	 * @return array<int, self> the flagged locks, under their keys in $locks
	 */
	private static function withFlag(array $locks): array
	{
		$hasFlag = static fn (self $lock): bool => $lock->flag->isSet();
		return Release::findsRedisSilent()
			? []
			: rescue(static fn () => array_filter($locks, $hasFlag), [], report: false);
	}

	/**
	 * Returns the given locks, or none if one query for all of them finds no snoozed row. A list without snoozed jobs
	 * then needs one query, instead of one for each lock.
	 *
	 * @param array<int, self> $locks
	 * @param Closure(list<string>): array<int|string> $find searches the rows for the tags of these locks
	 * @return array<int, self>
	 */
	private static function ifAny(array $locks, Closure $find): array
	{
		return count($locks) <= 1 || $find(array_column($locks, 'tag')) !== [] ? $locks : [];
	}

	/**
	 * @param array<int|string> $ids the rows that may be snoozed for this lock. The first row that really is snoozed
	 *        for it is woken
	 */
	private function wakeRow(array $ids, int $now): void
	{
		foreach ($ids as $id) {
			$row = $this->rows()->where('id', $id)->where('payload', 'like', self::pattern("$this->tag:$id\""));
			if ($row->where('available_at', '>', $now)->update(['available_at' => $now]) > 0) {
				return;
			}
		}
	}

	/**
	 * @param list<string> $tags
	 * @return array<int|string> the IDs of the first rows that may be snoozed for any of these locks
	 */
	private function findInQueue(int $now, array $tags): array
	{
		// Include ready rows in the limited search. Snoozed rows lie before the backlog of ready rows, so the search
		// ends there, however long the backlog is.
		$rows = $this->rows()->whereNull('reserved_at')->where('available_at', '<=', $now + $this->longestDelay)
			->where(static function (Builder $rows) use ($now, $tags): void {
				$rows->where('available_at', '<=', $now);
				foreach ($tags as $tag) {
					$rows->orWhere('payload', 'like', self::pattern("$tag:"));
				}
			})
			->orderBy('id')->limit(20)->pluck('available_at', 'id');
		return $rows->filter(static fn (int|string $at): bool => $at > $now)->keys()->all();
	}

	/**
	 * Searches the rows near this job's row, for snoozed jobs that have no SnoozedFlag. The flag is missing if Redis
	 * has lost it, or if version 2.0 has snoozed the row. Workers take rows in the order of their IDs, so a job that
	 * found this job's lock busy is usually among the next rows that still exist.
	 *
	 * @param list<string> $tags
	 * @return array<int|string> as findInQueue()
	 */
	private function findAmongNeighbors(int $now, array $tags): array
	{
		// Test for the tag outside the WHERE clause, because the limit would otherwise not bound the search.
		$hasTag = implode(' or ', array_fill(0, count($tags), 'payload like ?'));
		$isSnoozed = 'queue = ? and reserved_at is null and available_at between ? and ? and '
			. (count($tags) === 1 ? $hasTag : "($hasTag)");
		$patterns = array_map(static fn (string $tag): string => self::pattern("$tag:"), $tags);
		$values = [$this->job->getQueue(), $now + 1, $now + $this->longestDelay, ...$patterns];
		$side = fn (string $operator, string $direction): Builder => JobsTable::of($this->job)
			->selectRaw("case when $isSnoozed then id end as parked", $values)
			->where('id', $operator, $this->job->getJobId())->orderBy('id', $direction)->limit(self::NEIGHBORS);
		$neighbors = $side('<', 'desc')->unionAll($side('>', 'asc'));
		return $neighbors->newQuery()->useWritePdo()->fromSub($neighbors, 'neighbors')
			->whereNotNull('parked')->orderBy('parked')->pluck('parked')->all();
	}

	/**
	 * Returns a LIKE pattern for the start of a value in our payload field. A job's own text cannot imitate the field's
	 * key, because JSON escapes quotes.
	 */
	private static function pattern(string $value): string
	{
		return '%"' . Contention::SNOOZED . "\":%\"$value%";
	}

	/** Names the jobs that may be postponed together. $attempts is the count after the refund. */
	private function group(int $attempts): string
	{
		return "$this->tag-$this->longestDelay-$attempts";
	}

	/**
	 * Runs a script on the job's queue. All its keys begin with the queue's key, so that they share one slot in a
	 * cluster.
	 */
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
