<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Requeueing;

use App\Jobs\PlainJob;
use FaultProxy;
use Illuminate\Cache\RateLimiting\Limit;
use Illuminate\Queue\Middleware\RateLimited;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\RateLimiter;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Requeueing\WaitHistory;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;
use RedisLock\Laravel\Tests\Support\WaitObserver;
use RedisServer;
use WeakReference;

require_once __DIR__ . '/../../../../tests/php/include/fault_proxy.inc';

/** What a wait that has timed out changes for the later jobs of the same worker. */
final class WaitHistoryTest extends ContendedQueueTestCase
{
	#[TestWith([3600], "the worker's clock is ahead")]
	#[TestWith([-3600], "the worker's clock is behind")]
	public function testOnlyOldHoldersAreSkippedAndOnlyForTenSeconds($skew): void
	{
		$this->freezeTime();
		$this->travel($skew)->seconds();
		$names = ['first', 'second', 'timeout', 'old', 'limited', 'urgent', 'free', 'later'];
		$old = array_combine($names, array_map($this->hold(...), $names));
		$this->assertTrue($this->jobWaitsFor($old['first']));
		$this->travel(3)->seconds();
		$this->assertTrue($this->jobWaitsFor($old['second']), 'a wait that succeeds discourages no other');

		dispatch(self::job('timeout', lock: 'timeout'));
		$this->assertTrue(WaitObserver::watch($this->runJobs(...), fn () => $this->travel(3)->seconds()));
		$timeouts = RedisLock::stats()['timed_out'];
		$this->assertFalse($this->jobWaitsFor($old['old']));
		$this->assertSame($timeouts, RedisLock::stats()['timed_out'], 'not even for a moment');
		$this->assertTrue($this->jobWaitsFor($this->hold('recent')));

		RateLimiter::for('once', fn () => Limit::perHour(1));
		dispatch((new PlainJob('limited'))->through([new RateLimited('once'), Fenced::writes('limited')]));
		$this->assertTrue($this->waitsFor($old['limited']), 'a job that must not be parked');
		dispatch((new PlainJob('urgent'))->through([Fenced::writes('urgent')->requeueFor(30)]));
		$this->assertTrue($this->waitsFor($old['urgent']), 'a job that might return too late');

		// Laravel's own driver issues no fencing token, so the age of its holder is unknown.
		$this->redis()->setex($this->key('stock'), 600, 'owner');
		dispatch(self::job('stock', lock: 'stock'));
		$this->assertTrue(WaitObserver::watch($this->runJobs(...), fn () => $this->redis()->del($this->key('stock'))));

		$old['free']->release();
		dispatch(self::job('free', lock: 'free'));
		$this->runJobs();

		// The ten seconds count from the start of the wait.
		$this->travel(6900)->milliseconds();
		$this->assertFalse($this->jobWaitsFor($old['later']));
		$this->travel(200)->milliseconds();
		$this->assertTrue($this->jobWaitsFor($old['later']));
		$done = ['first', 'second', 'recent', 'limited', 'urgent', 'stock', 'free', 'later'];
		$this->assertSame($done, $this->jobsThatSaid());
	}

	public function testAClockThatIsSetBackDoesNotProlongThePause(): void
	{
		$this->freezeTime();
		$history = WaitHistory::ofWorker();
		$history->recordTimeout(WaitHistory::now(), $this->hold('a')->fence());
		$this->assertTrue($history->hasRecentTimeout());
		$this->travel(-11)->seconds();
		$this->assertFalse($history->hasRecentTimeout());
	}

	#[TestWith([false], 'behind a request')]
	#[TestWith([true], 'overdue behind a job')]
	public function testOtherWorkersPauseUntilALongRequestHasEnded($isJob): void
	{
		$this->freezeTime();
		$label = 'Holder [wakes ' . hash('xxh32', "$this->queue $this->id") . ']';
		$holder = $this->hold('a', $label);
		dispatch(self::job('1'));
		$this->runJobs();
		$holder->release();
		$this->travel(600)->seconds();

		$holder = $this->hold('a', $isJob ? $label : false);
		$waiter = $this->key('redislock:waiter:' . hash('xxh128', $this->key('a')) . ":$this->id");
		WaitObserver::watch($this->runJobs(...), function () use ($waiter, &$left) {
			$left = $this->redis()->pttl($waiter);
			$this->redis()->expire($waiter, 600);
		});
		$this->assertContains($left, range(1, 10_000));
		$this->assertSame([true, 1], [WaitHistory::ofWorker()->hasRecentTimeout(), $this->redis()->exists($waiter)]);
		$holder->release();
		dispatch(self::job('2'));
		$this->runJobs();
		// Jobs wake each other, so behind them the pause lasts its full time.
		$this->assertSame([['2'], (int) $isJob], [$this->jobsThatSaid(), $this->redis()->exists($waiter)]);
	}

	public function testEachLockHasItsOwnPauseAndEndedPausesAreForgotten(): void
	{
		$history = WaitHistory::ofWorker();
		$history->beginPause('expired', $expired = $this->hold('expired'));
		$expired->release();
		$expired = WeakReference::create($expired);
		$history->beginPause('a', $a = $this->hold('a'));
		$history->beginPause('b', $b = $this->hold('b'));
		$history->endPause('a');
		$this->assertSame([false, true], [$a->isHeld(), $b->isHeld()]);
		$a = WeakReference::create($a);
		$this->assertSame([null, null], [$expired->get(), $a->get()]);
	}

	#[TestWith(['a lost reply'])]
	#[TestWith(['an error'])]
	public function testAJobIsSnoozedAlthoughTheAgeCheckEndsWith($fault): void
	{
		[$server, $proxy] = $this->useProxy();
		$holder = $this->hold('a', 'Holder [wakes ' . hash('xxh32', "$this->queue $this->id") . ']');
		WaitHistory::ofWorker()->recordTimeout(WaitHistory::now(), $holder->fence());
		if ($fault === 'an error') {
			$proxy->onCommand('inspect', 'answer', bytes: "-ERR injected\r\n");
		} else {
			// The extension repeats the command once.
			$proxy->onReply('inspect', 'cut', times: 2);
		}
		$reports = $this->collectReports();
		dispatch(self::job('1'));
		$this->runJobs();
		$this->assertSame([[], 1, 1], [$reports->getArrayCopy(), $this->refusals(), $this->jobsInQueue()]);
		$this->assertGreaterThan(2, $proxy->count('inspect'));
	}

	public function testAHolderThatArrivesAfterTheAgeCheckIsWaitedFor(): void
	{
		[$server, $proxy] = $this->useProxy();
		$this->freezeTime();
		($earlier = $this->hold('a'))->release();
		WaitHistory::ofWorker()->recordTimeout(WaitHistory::now(), $earlier->fence());
		$this->travel(3)->seconds();
		// The free lock has an old fencing token. The first attempt is then told that the lock is held for 1 ms more.
		$proxy->onCommand('acquire', 'answer', bytes: "*2\r\n:0\r\n:1\r\n");
		dispatch(self::job('1'));
		$this->runJobs();
		$this->assertSame([0, ['1']], [$this->refusals(), $this->jobsThatSaid()]);
	}

	/** The holder may end just after the age check. */
	public function testAJobStillTriesOnceBehindAnOldHolder(): void
	{
		[$server, $proxy] = $this->useProxy();
		$this->freezeTime();
		WaitHistory::ofWorker()->recordTimeout(WaitHistory::now(), $this->hold('a')->fence());
		$this->travel(3)->seconds();
		$proxy->forget();
		dispatch(self::job('1'));
		$this->runJobs();
		$this->assertSame([1, 1], [$proxy->count('acquire'), $this->refusals()]);
	}

	#[TestWith(['acquire', []])]
	#[TestWith(['release', ['1']])]
	#[TestWith(['release', ['1'], true], 'at the end of a pause')]
	public function testAFailureOfTheWaiterLockDoesNotFailTheJob($command, $done, $isPaused = false): void
	{
		[$server, $proxy] = $this->useProxy();
		$proxy->onCommand($command, 'answer', contains: 'redislock:waiter', bytes: "-ERR injected\r\n");
		$reports = $this->collectReports();
		if ($isPaused) {
			$waiter = 'redislock:waiter:' . hash('xxh128', $this->key('a')) . ":$this->id";
			WaitHistory::ofWorker()->beginPause($waiter, $this->hold($waiter));
			dispatch(self::job('1'));
			$this->runJobs();
		} else {
			$this->jobWaitsFor($this->hold('a'), '1');
		}
		$this->assertSame([$done, 1 - count($done)], [$this->jobsThatSaid(), $this->jobsInQueue()]);
		$this->assertCount(1, $reports);
		$this->assertStringContainsString('injected', $reports[0]->getMessage());
	}

	/** Without a label, it is held as by a request, which wakes nobody and does not say when it began. */
	private function hold($name, $label = false): RedisLock
	{
		$this->assertNotNull(($lock = Cache::client()->lock($name, 600, false, label: $label))->acquire());
		return $lock;
	}

	private function jobWaitsFor(RedisLock $holder, $id = null): bool
	{
		dispatch(self::job($id ?? $holder->name, lock: $holder->name));
		return $this->waitsFor($holder);
	}

	/** The server and the proxy live as long as the result. */
	private function useProxy(): array
	{
		$proxy = FaultProxy::before($server = RedisServer::start());
		config(['cache.stores.redislock.servers' => $proxy->dsn('timeout=30')]);
		app('cache')->forgetDriver('redislock');
		return [$server, $proxy];
	}
}
