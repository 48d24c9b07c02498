<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Requeueing;

use App\Jobs\PlainJob;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Requeueing\SnoozedCount;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;

/** Many snoozed jobs slow down neither the jobs of other locks nor Redis. */
final class SnoozedBacklogTest extends ContendedQueueTestCase
{
	public function testAJobDoesNotSearchThePayloadsOfOtherLocks(): void
	{
		$this->useQueue('database');
		$this->snooze(self::job('parked', lock: 'b'), 'b');
		$this->copyFirstRow(5000);
		dispatch(self::job('other'));
		DB::enableQueryLog();
		$this->runJobs();
		$isSearch = static fn (array $it): bool => preg_match('/ like |neighbors/', $it['query']) === 1;
		$searches = array_filter(DB::getQueryLog(), $isSearch);
		$this->assertSame(['other'], $this->jobsThatSaid());
		$this->assertNotEmpty($searches);
		$this->assertLessThanOrEqual(200, array_sum(array_map($this->rowsPassedOver(...), $searches)));
	}

	public function testTheFlagFindsAJobFarFromItsHolderAndOutlastsAShorterDelay(): void
	{
		$this->useQueue('database');
		dispatch(new PlainJob('reminder'))->delay(500);
		$this->copyFirstRow(300);
		$this->snooze(self::job('far'), 'a');
		$this->snooze((new PlainJob('short'))->through([Fenced::writes('a')->releaseAfter(30, 30)]), 'a');
		[$flag] = $this->redis()->keys($this->key('redislock:parked:*'));
		$this->assertGreaterThan(500, $this->redis()->ttl($flag));
		$this->copyFirstRow(300);
		dispatch(self::job('holder'));
		$this->runJobs(2);
		$this->assertSame(['holder', 'far'], $this->jobsThatSaid());
	}

	/** Version 2.0 snoozes a job in the same way, but sets no flag. */
	public function testWithoutAFlagANeighborIsWokenAndThenAllOthers(): void
	{
		$this->useQueue('database');
		dispatch(new PlainJob('reminder'))->delay(500);
		$this->snooze(self::job('far'), 'a');
		$this->copyFirstRow(300);
		$this->snooze(self::job('near'), 'a');
		$this->assertSame(1, $this->redis()->del($this->redis()->keys($this->key('redislock:parked:*'))));
		dispatch(self::job('holder'));
		$this->runJobs(3);
		$this->assertSame(['holder', 'near', 'far'], $this->jobsThatSaid());
	}

	#[TestWith(['phpredis'])]
	#[TestWith(['predis'])]
	public function testNoScriptOfTheCountReadsMoreThanAFewHundredJobs(string $client): void
	{
		$this->useClient($client);
		$this->useQueue('redis');
		$redis = Queue::connection()->getConnection();
		$expected = [];
		foreach ([1500, 700, ...array_fill(0, 150, 3)] as $lock => $length) {
			$jobs = array_map(static fn (int $n): string => "$lock $n " . str_repeat('x', 500), range(1, $length));
			$entries = array_merge(...array_map(null, range(1, $length), $jobs));
			$redis->zadd("queues:$this->id:parked:" . SnoozedCount::tag($this->store(), "$lock"), ...$entries);
			// The first job of each list has returned by itself.
			$redis->zadd("queues:$this->id:delayed", ...array_slice($entries, 2));
			$expected[] = $length - 1;
		}
		$server = $this->redis(2);
		$lookups = static fn (): int => (int) substr($server->info('commandstats')['cmdstat_zscore'] ?? '', 6);
		$before = $lookups();
		$perScript = [];
		$redis->setEventDispatcher(app('events'));
		$redis->listen(static function () use ($lookups, $before, &$perScript): void {
			$perScript[] = $lookups() - $before - array_sum($perScript);
		});
		$summary = SnoozedCount::of($this->store());
		$server->del($server->keys("*queues:$this->id:*"));
		$this->assertSame($expected, array_map(static fn (int $lock) => $summary->countFor("$lock"), range(0, 151)));
		$this->assertGreaterThanOrEqual(2150, array_sum($perScript));
		$this->assertLessThanOrEqual(500, max($perScript));
	}

	private function snooze(PlainJob $job, string $name): void
	{
		$label = 'Holder [wakes ' . hash('xxh32', "$this->queue $this->id") . ']';
		($lock = Cache::client()->lock($name, 600, label: $label))->acquire();
		dispatch($job);
		$this->runJobs();
		$lock->release();
	}

	private function copyFirstRow(int $copies): void
	{
		$columns = 'queue, payload, attempts, available_at, created_at';
		DB::statement("INSERT INTO jobs ($columns) SELECT $columns
			FROM (SELECT * FROM jobs ORDER BY id LIMIT 1) first, generate_series(1, $copies)");
		DB::statement('ANALYZE jobs');
	}

	private function rowsPassedOver(array $query): int
	{
		$plan = json_encode(DB::select("EXPLAIN ANALYZE {$query['query']}", $query['bindings']));
		preg_match_all('/Rows Removed by Filter: (\d+)/', $plan, $matches);
		return array_sum($matches[1]);
	}
}
