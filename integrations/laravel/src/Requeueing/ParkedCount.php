<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Requeueing;

use Exception;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Queue\RedisQueue;
use Illuminate\Redis\Connections\PhpRedisClusterConnection;
use Illuminate\Redis\Connections\PredisClusterConnection;
use Illuminate\Support\Facades\Queue;
use RedisLock\Common\Console\ParkedSummary;
use RedisLock\Laravel\Cache\Store;
use RuntimeException;

/**
 * Counts the jobs that ParkedJobs has parked, in all queues of all connections.
 *
 * @internal
 */
final class ParkedCount
{
	/**
	 * One step of a scan. Returns the cursor, then each list's key, tag and length. A job that has returned by itself
	 * is still in its list, so it is subtracted. Only the oldest entries are checked, so that Redis is not blocked.
	 */
	private const SCAN = <<<'LUA'
		local found = redis.call('SCAN', ARGV[1], 'MATCH', '*:parked:*', 'COUNT', 1000)
		local answer = {found[1]}
		for _, key in ipairs(found[2]) do
			local queue, tag = string.match(key, '^(.*):parked:(%x+)$')
			if queue and string.sub(key, 1, #KEYS[1]) == KEYS[1] then
				local count = redis.call('ZCARD', key)
				for _, job in ipairs(redis.call('ZRANGE', key, 0, 999)) do
					if not redis.call('ZSCORE', queue .. ':delayed', job) then count = count - 1 end
				end
				table.insert(answer, {key, tag, count})
			end
		end
		return answer
		LUA;

	/** Identifies a lock in a queue. This is stored data. */
	public static function tag(Store $store, string $name): string
	{
		return hash('xxh128', $store->lockPrefix() . $name);
	}

	public static function of(Store $store): ParkedSummary
	{
		$counts = [];
		$problems = [];
		foreach (self::connections() as $name) {
			try {
				$queue = Queue::connection($name);
				$parked = match (true) {
					$queue instanceof RedisQueue => self::inRedis($queue),
					$queue instanceof DatabaseQueue => self::inTable($queue, config("queue.connections.$name.table")),
					default => [],
				};
				foreach ($parked as [$tag, $count]) {
					$counts[$tag] = ($counts[$tag] ?? 0) + $count;
				}
			} catch (Exception $problem) {
				$problems[$name] = $problem->getMessage();
			}
		}
		$tag = static fn (string $name): string => self::tag($store, $name);
		return new ParkedSummary('Parked jobs on the redis and database queues', $counts, $tag, $problems);
	}

	/** @return array<string> one for each Redis connection and table, because several may only differ in their queue */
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
			// By key, because a scan can return a key twice.
			foreach ($answer as [$key, $tag, $count]) {
				$lists[$key] = [$tag, $count];
			}
		} while ($cursor !== '0');
		return $lists;
	}

	/** @return iterable<array{string, int}> tags and counts */
	private static function inTable(DatabaseQueue $queue, string $table): iterable
	{
		// Every application has this connection in its configuration, even if it has never created the table.
		if (!$queue->getDatabase()->getSchemaBuilder()->hasTable($table)) {
			return;
		}
		$rows = $queue->getDatabase()->table($table)->useWritePdo()->select('id', 'payload')
			->whereNull('reserved_at')->where('payload', 'like', '%"' . Contention::PARKED . '":%');
		foreach ($rows->lazyById(200) as $row) {
			$field = (array) (json_decode($row->payload, true)[Contention::PARKED] ?? []);
			// A job that has been released for another reason since then has a new ID.
			if (str_ends_with((string) reset($field), ":$row->id")) {
				yield [explode(':', reset($field))[0], 1];
			}
		}
	}
}
