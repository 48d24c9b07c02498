<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Requeueing;

use App\Jobs\PlainJob;
use App\Jobs\ScriptedJob;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock;
use RedisLock\Laravel\Events\FencedJobSkipped;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Locking\Acquisition;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;
use RedisLock\Laravel\Tests\Support\WaitObserver;

/** A job with a list of locks waits in its queue as a job with one lock does. */
final class SnoozedListTest extends ContendedQueueTestCase
{
	#[TestWith(['redis', 'a', false])]
	#[TestWith(['redis', 'c', true])]
	#[TestWith(['database', 'b', false])]
	#[TestWith(['database', 'c', true])]
	public function testItWaitsWithoutALockOrATryUntilItIsWoken($queue, $busy, $onQuorum): void
	{
		$this->useQueue($queue);
		$servers = $onQuorum ? $this->useQuorum() : null;
		Event::listen(FencedJobSkipped::class, function ($event) use (&$skipped) {
			$skipped[] = $event->lock;
		});
		$lock = $this->hold($busy);
		dispatch(self::job('list', lock: ['c', 'a', 'b']));
		$this->runJobs(2);
		$this->assertSame([[$busy], []], [$skipped, $this->jobsThatSaid()]);
		$isHeld = fn ($name) => Cache::client()->inspect($name)['held'];
		$this->until(fn () => array_values(array_filter(['a', 'b', 'c'], $isHeld)) === [$busy]);
		$lock->release();
		dispatch(self::job('holder', lock: $busy));
		$this->runJobs(2);
		$this->assertSame([['holder', 'list'], 0], [$this->jobsThatSaid(), $this->jobsInQueue()]);
	}

	#[DataProvider('queues')]
	public function testItPassesItsTurnOnIfItMeetsAnotherLock($queue): void
	{
		$this->useQueue($queue);
		$lock = $this->hold('b');
		dispatch(self::job('list', lock: ['a', 'b']));
		dispatch(self::job('behind', lock: 'b'));
		$this->runJobs(2);
		$lock->release();
		$lock = $this->hold('a');
		dispatch(self::job('holder of b', lock: 'b'));
		$this->runJobs(4);
		$this->assertSame(['holder of b', 'behind'], $this->jobsThatSaid());
		$lock->release();
		dispatch(self::job('holder of a'));
		$this->runJobs(2);
		$this->assertSame(['holder of a', 'list'], $this->jobsThatSaid());
		// The list's wait for "a" has timed out, so the helper lock that pauses further waits is left to expire.
		$waiters = $this->redis()->keys($this->key('redislock:waiter:*'));
		foreach ($waiters as $waiter) {
			$this->assertNotSame(-1, $this->redis()->pttl($waiter));
			$this->redis()->del($waiter);
		}
		$this->assertNothingLeft();
	}

	#[TestWith(['redis', true])]
	#[TestWith(['database', true])]
	#[TestWith(['database', false])]
	public function testItWakesAJobForEachOfItsLocks($queue, $keepsFlags): void
	{
		$this->useQueue($queue);
		foreach (['a', 'c'] as $name) {
			$lock = $this->hold($name);
			dispatch(self::job($name, lock: $name));
			$this->runJobs();
			$lock->release();
		}
		if (!$keepsFlags) {
			$this->redis()->del($this->redis()->keys($this->key('redislock:parked:*')));
		}
		dispatch(self::job('list', lock: ['a', 'b', 'c']));
		$this->runJobs(3);
		$this->assertEqualsCanonicalizing(['list', 'a', 'c'], $this->jobsThatSaid());
		$this->assertNothingLeft();
	}

	#[DataProvider('queues')]
	public function testItAsksItsQueueAsOftenAsOneLockDoes($queue): void
	{
		$this->useQueue($queue);
		$commands = 0;
		$count = function () use (&$commands) {
			$commands++;
		};
		app('redis')->enableEvents();
		app('redis')->connection('queue')->listen($count);
		DB::listen($count);
		$cost = function ($names) use (&$commands) {
			dispatch(new ScriptedJob(fn () => null, [Fenced::writes($names)->fenceWrites(false)]));
			$commands = 0;
			$this->runJobs();
			return $commands;
		};
		$cost('a');
		$this->assertGreaterThan(0, $one = $cost('a'));
		$this->assertSame($one, $cost(array_map(fn ($id) => "sku:$id", range(1, 100))));
	}

	#[DataProvider('queues')]
	public function testOnlyAJobThatHasReturnedKeepsALockWhileItWaitsForTheNext($queue): void
	{
		$this->useQueue($queue);
		$lock = $this->hold('b');
		dispatch(self::job('list', lock: ['a', 'b']));
		$this->assertFalse(WaitObserver::watch($this->runJobs(...)));
		$lock->release();
		$this->travel(600)->seconds();
		$lock = $this->hold('b');
		WaitObserver::watch($this->runJobs(...), function () use ($lock, &$holdsFirst) {
			$holdsFirst = Cache::client()->inspect('a')['held'];
			$lock->release();
		});
		$this->assertSame([true, ['list']], [$holdsFirst, $this->jobsThatSaid()]);
	}

	/** A holder that is older than the wait gets none, because the lock may stay busy for much longer. */
	#[TestWith([4, false])]
	#[TestWith([60, true])]
	public function testTheWaitOfAnOverdueJobGrowsUntilItOutlastsTheHolders($waited, $runs): void
	{
		$this->freezeTime();
		$lock = $this->hold('b');
		dispatch((new PlainJob('list'))->through([Fenced::writes(['a', 'b'])->releaseAfter(1, 1)]));
		$this->runJobs();
		$since = Cache::client()->inspect('b', details: true)['details']['since'];
		$this->until(fn () => time() - $since > 2);
		$this->travel($waited)->seconds();
		$this->assertSame([$runs, $runs ? ['list'] : []], [$this->waitsFor($lock), $this->jobsThatSaid()]);
	}

	/** Behind other middleware, the job first waits two seconds, and then for the rest of its turn. */
	public function testBothWaitsTogetherTakeHalfTheTimeout(): void
	{
		$this->freezeTime();
		$lock = $this->hold('a');
		$other = static fn ($job, $next) => $next($job);
		dispatch($job = new JobWithTimeout(static fn () => null, [$other, Fenced::writes(['a', 'b'])]));
		$this->runJobs();
		$this->travel(600)->seconds();
		$releaseInLongWait = function () use ($lock, &$wait) {
			$calls = array_filter(debug_backtrace(), fn ($call) => ($call['class'] ?? '') === Acquisition::class);
			$wait = reset($calls)['args'][0];
			if ($wait > 3) {
				$lock->release();
			}
		};
		WaitObserver::watch($this->runJobs(...), $releaseInLongWait, everyWait: true);
		$this->assertEqualsWithDelta($job->timeout / 2 - 2, $wait, 0.01);
		$this->assertSame(0, $this->jobsInQueue());
	}

	private function hold($name): RedisLock
	{
		$label = 'Holder [wakes ' . hash('xxh32', "$this->queue $this->id") . ']';
		$this->assertNotNull(($lock = Cache::client()->lock($name, 100, false, label: $label))->acquire(10.0));
		return $lock;
	}
}

final class JobWithTimeout extends ScriptedJob
{
	public int $timeout = 40;
}
