<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Requeueing;

use Exception;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Queue\RedisQueue;
use Illuminate\Redis\Connections\Connection;
use Illuminate\Redis\Connections\PhpRedisClusterConnection;
use Illuminate\Redis\Connections\PredisClusterConnection;
use Illuminate\Support\Facades\Queue;
use RedisLock\Common\Console\SnoozedSummary;
use RedisLock\Laravel\Cache\Store;
use RuntimeException;

/**
 * Counts the jobs that SnoozedJobs has snoozed, in all queues of all connections.
 *
 * @internal
 */
final class SnoozedCount
{
	/**
	 * One step of a scan. Returns the cursor, and then the queue and the tag of each list, without the key's prefix.
	 */
	private const SCAN = <<<'LUA'
		local found = redis.call('SCAN', ARGV[1], 'MATCH', '*:parked:*', 'COUNT', 250)
		local answer = {found[1]}
		for _, key in ipairs(found[2]) do
			local queue, tag = string.match(key, '^(.*):parked:(%x+)$')
			if queue and string.sub(key, 1, #KEYS[1]) == KEYS[1] then
				table.insert(answer, {'queues:' .. string.sub(queue, #KEYS[1] + 1), tag})
			end
		end
		return answer
		LUA;

	/**
	 * Counts the snoozed jobs in some Redis lists. In KEYS, each list's key is followed by the key of its queue's
	 * delayed jobs. A job whose delay has ended without a wake-up is still in its list, so the script checks the oldest
	 * 1,000 entries against the delayed jobs.
	 *
	 * The script stops after a few hundred small entries or fewer large ones, so that Redis is not blocked. Its first
	 * result is the position at which the next call must continue the last list that it has read, or 0 if that list is
	 * finished. Each further result is the number to add to one list's count.
	 */
	private const COUNT = <<<'LUA'
		local answer, entry, budget = {0}, tonumber(ARGV[1]), 250000
		for list = 1, #KEYS, 2 do
			local length = redis.call('ZCARD', KEYS[list])
			table.insert(answer, entry == 0 and length or 0)
			while entry < math.min(length, 1000) do
				local job = redis.call('ZRANGE', KEYS[list], entry, entry)[1]
				if not redis.call('ZSCORE', KEYS[list + 1], job) then answer[#answer] = answer[#answer] - 1 end
				entry, budget = entry + 1, budget - 500 - #job
				if budget < 0 then
					answer[1] = entry
					return answer
				end
			end
			entry = 0
		end
		return answer
		LUA;

	/**
	 * Returns the tag that identifies a lock in a queue. Tags are stored with the jobs, so their format must not
	 * change.
	 */
	public static function tag(Store $store, string $name): string
	{
		return hash('xxh128', $store->lockPrefix() . $name);
	}

	public static function of(Store $store): SnoozedSummary
	{
		$counts = [];
		$problems = [];
		foreach (self::connections() as $name) {
			try {
				$queue = Queue::connection($name);
				$snoozed = match (true) {
					$queue instanceof RedisQueue => self::inRedis($queue),
					$queue instanceof DatabaseQueue => self::inTable($queue, config("queue.connections.$name.table")),
					default => [],
				};
				foreach ($snoozed as [$tag, $count]) {
					$counts[$tag] = ($counts[$tag] ?? 0) + $count;
				}
			} catch (Exception $problem) {
				$problems[$name] = $problem->getMessage();
			}
		}
		$tag = static fn (string $name): string => self::tag($store, $name);
		return new SnoozedSummary('Parked jobs on the redis and database queues', $counts, $tag, $problems);
	}

	/**
	 * @return array<string> the names of the queue connections: only one for each Redis connection or table, because
	 *        several may differ only in their default queue
	 */
	private static function connections(): array
	{
		$names = [];
		foreach ((array) config('queue.connections') as $name => $config) {
			$driver = $config['driver'] ?? null;
			if ($driver === 'redis' || $driver === 'database') {
				$connection = $config['connection'] ?? ($driver === 'redis' ? 'default' : config('database.default'));
				$names[serialize([$driver, $connection, $config['table'] ?? null])] ??= (string) $name;
			}
		}
		return $names;
	}

	/** @return array<array{string, int}> tags and counts */
	private static function inRedis(RedisQueue $queue): array
	{
		$redis = $queue->getConnection();
		if ($redis instanceof PhpRedisClusterConnection || $redis instanceof PredisClusterConnection) {
			throw new RuntimeException('it is on a Redis Cluster');
		}
		$lists = [];
		$cursor = '0';
		do {
			// @phpstan-ignore-next-line Laravel's eval() has other parameters than that of phpredis
			$answer = $redis->eval(self::SCAN, 1, 'queues:', $cursor) ?: throw new RuntimeException('SCAN has failed');
			$cursor = array_shift($answer);
			foreach ($answer as [$name, $tag]) {
				// Index the lists by their key, because a scan can return a key twice.
				$lists["$name:parked:$tag"] = [$tag, "$name:delayed"];
			}
		} while ($cursor !== '0');
		$counts = [];
		foreach (array_chunk($lists, 100, preserve_keys: true) as $chunk) {
			array_push($counts, ...self::inLists($redis, $chunk));
		}
		return $counts;
	}

	/**
	 * @param array<string, array{string, string}> $lists by key: the tag, and the key of the delayed jobs
	 * @return list<array{string, int}> pairs of a tag and a number. A tag may recur, and its count is the sum of its
	 *        numbers
	 */
	private static function inLists(Connection $redis, array $lists): array
	{
		$tags = array_column($lists, 0);
		$keys = array_merge(...array_map(null, array_keys($lists), array_column($lists, 1)));
		$counts = [];
		for ($entry = 0; $tags !== [];) {
			// @phpstan-ignore-next-line Laravel's eval() has other parameters than that of phpredis
			$answer = $redis->eval(self::COUNT, count($keys), ...[...$keys, $entry])
				?: throw new RuntimeException('a list cannot be read');
			$entry = array_shift($answer);
			foreach ($answer as $position => $count) {
				$counts[] = [$tags[$position], $count];
			}
			$finished = count($answer) - ($entry === 0 ? 0 : 1);
			$tags = array_slice($tags, $finished);
			$keys = array_slice($keys, 2 * $finished);
		}
		return $counts;
	}

	/** @return iterable<array{string, int}> tags and counts */
	private static function inTable(DatabaseQueue $queue, string $table): iterable
	{
		// Check that the table exists, because every application has this connection in its configuration, even if it
		// has never created the table.
		if (!$queue->getDatabase()->getSchemaBuilder()->hasTable($table)) {
			return;
		}
		$rows = $queue->getDatabase()->table($table)->useWritePdo()->select('id', 'payload')
			->whereNull('reserved_at')->where('payload', 'like', '%"' . Contention::SNOOZED . '":%');
		foreach ($rows->lazyById(200) as $row) {
			$field = (array) (json_decode($row->payload, true)[Contention::SNOOZED] ?? []);
			// Count the row only if the field names its own ID. A job that was later released for another reason has a
			// new ID, and is no longer snoozed.
			if (str_ends_with((string) reset($field), ":$row->id")) {
				yield [explode(':', reset($field))[0], 1];
			}
		}
	}
}
