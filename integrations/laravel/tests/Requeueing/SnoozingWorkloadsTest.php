<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Requeueing;

use App\Jobs\PlainJob;
use App\Jobs\ScriptedJob;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;
use RedisLock\Laravel\Tests\Support\WaitObserver;

/**
 * What jobs that find their locks held cost an unrelated job behind them. A change to snoozing easily helps one
 * workload and harms another, so they are all in one table.
 *
 * Laravel's clock is frozen and advances by a fixed time for each delivery and each wait that times out. A short
 * request ends as soon as the worker begins a full wait for it. The counts are therefore the same on every machine.
 */
final class SnoozingWorkloadsTest extends ContendedQueueTestCase
{
	private const DELIVERY_MS = 7;

	/**
	 * The holder, the number of locks and the number of jobs. Then what happens before the unrelated job runs: the full
	 * waits, the deliveries on Redis, and those on the database queue, where a job that is due again goes first.
	 */
	private const TABLE = [
		['job', 1, 2, 0, 2, 2],
		['job', 1, 30, 0, 30, 30],
		['job', 10, 10, 0, 10, 10],
		['job', 10, 30, 0, 30, 30],
		['short request', 1, 2, 2, 2, 2],
		['short request', 1, 20, 20, 20, 20],
		['short request', 10, 10, 10, 10, 10],
		['short request', 10, 20, 20, 20, 20],
		['long request', 1, 150, 1, 150, 151],
		['long request', 10, 30, 1, 30, 30],
		['long request', 100, 100, 1, 100, 100],
		// The first lock has the long request. That must not stop the worker from waiting for the short ones.
		['long and short requests', 10, 10, 10, 10, 10],
	];

	private int $fullWaits = 0;

	private int $expectedWaits = 0;

	private int $deliveries = 0;

	/** @var list<string> */
	private array $done = [];

	public static function workloads(): iterable
	{
		foreach (self::TABLE as [$holder, $locks, $jobs, $waits, $onRedis, $onDatabase]) {
			foreach (['redis' => $onRedis, 'database' => $onDatabase] as $queue => $deliveries) {
				yield "$queue, $holder, $locks locks, $jobs jobs" =>
					[$queue, $holder, $locks, $jobs, $waits, $deliveries];
			}
		}
	}

	#[DataProvider('workloads')]
	public function testWorkload($queue, $holder, $locks, $jobs, $waits, $deliveries): void
	{
		$this->useQueue($queue);
		$this->freezeSecond();
		$this->expectedWaits = $waits;
		$names = array_map(fn ($number) => "lock $number", range(1, $locks));
		$ids = array_map(strval(...), range(0, $jobs - 1));
		$backlog = array_map(fn ($id) => (new PlainJob($id))->through([Fenced::writes($names[$id % $locks])]), $ids);
		match ($holder) {
			'job' => $this->workBehindAJob($backlog, $names),
			'short request' => $this->workBehindRequests($backlog, [], $names),
			'long request' => $this->workBehindRequests($backlog, $names, []),
			'long and short requests' => $this->workBehindRequests($backlog, [$names[0]], array_slice($names, 1)),
		};
		$this->assertSame(
			"$waits full waits, $deliveries deliveries",
			"$this->fullWaits full waits, $this->deliveries deliveries",
		);
		$inOrder = match ($holder) {
			'short request' => $ids,
			'long and short requests' => array_slice($ids, 1),
			default => [],
		};
		$this->assertSame([...$inOrder, 'unrelated'], $this->done);

		$this->runJobs($jobs - count($inOrder));
		$this->assertEqualsCanonicalizing($ids, [...$inOrder, ...$this->jobsThatSaid()]);
		$this->assertNothingLeft();
	}

	/** The clock does not move afterwards, so the backlog only runs if it is woken. */
	private function workBehindAJob(array $backlog, array $names): void
	{
		$middleware = array_map(fn ($name) => Fenced::writes($name)->fenceWrites(false), $names);
		dispatch(new ScriptedJob(fn () => $this->workUntilTheUnrelatedJob($backlog, []), $middleware));
		$this->runJobs();
	}

	private function workBehindRequests(array $backlog, array $heldForLong, array $heldBriefly): void
	{
		$locks = $this->holdAll($heldForLong);
		$this->workUntilTheUnrelatedJob($backlog, $heldBriefly);
		array_map(fn ($lock) => $lock->release(), $locks);
		$this->travel(60)->seconds();
	}

	private function workUntilTheUnrelatedJob(array $backlog, array $heldBriefly): void
	{
		Queue::bulk([...$backlog, new PlainJob('unrelated')]);
		[$timeouts, $isWaiting] = [0, false];
		// The middleware logs after its waits, and before it computes when the job is due again.
		app('log')->listen(function () use (&$timeouts, &$isWaiting) {
			$moments = RedisLock::stats()['timed_out'] - $timeouts - (int) $isWaiting;
			$this->travel(20 * $moments + ($isWaiting ? 2000 : 0))->milliseconds();
		});
		for (; $this->deliveries < 5 * count($backlog); $this->deliveries++) {
			[$timeouts, $isWaiting] = [RedisLock::stats()['timed_out'], false];
			$requests = $this->holdAll($heldBriefly);
			$endRequests = fn () => array_map(fn ($lock) => $lock->release(), $requests);
			WaitObserver::watch($this->runJobs(...), function () use (&$isWaiting, $endRequests) {
				$isWaiting = true;
				$this->fullWaits++;
				$endRequests();
			});
			// Each full wait takes real time, so a fault must not go on for the whole backlog.
			$this->assertLessThanOrEqual($this->expectedWaits, $this->fullWaits, 'too many full waits');
			$endRequests();
			$this->travel(self::DELIVERY_MS)->milliseconds();
			array_push($this->done, ...$this->jobsThatSaid());
			if (end($this->done) === 'unrelated') {
				return;
			}
		}
	}

	private function holdAll(array $names): array
	{
		$locks = array_map(fn ($name) => Cache::lock($name, 3600), $names);
		$this->assertNotContains(false, array_map(fn ($lock) => $lock->get(), $locks));
		return $locks;
	}
}
