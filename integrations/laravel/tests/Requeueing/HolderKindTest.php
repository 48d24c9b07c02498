<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Requeueing;

use App\Jobs\ScriptedJob;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;
use RedisLock\Laravel\Tests\Support\WaitObserver;

/** A job is snoozed at once only behind a holder that will wake it. Behind any other, one worker waits. */
final class HolderKindTest extends ContendedQueueTestCase
{
	public function testItWaitsAgainOnceALongRequestHasEnded(): void
	{
		($lock = Cache::lock('a', 600))->get();
		dispatch(self::job('1'));
		$this->runJobs();
		$lock->release();
		$this->travel(600)->seconds();
		$this->runJobs();
		dispatch(self::job('2'));
		$this->assertTrue($this->waitsFor($this->hold()));
		$this->assertSame([1, ['1', '2']], [$this->refusals(), $this->jobsThatSaid()]);
		$this->assertNothingLeft();
	}

	#[TestWith(['another queue'])]
	#[TestWith(['another connection'])]
	#[TestWith(['synchronous'])]
	#[TestWith(['waitFor()'])]
	#[TestWith(['dontRelease()'])]
	public function testItWaitsBehindAJobThatWillNotWakeIt($case): void
	{
		$fenced = Fenced::writes('a');
		$holder = new ScriptedJob(fn () => Cache::client()->inspect('a', details: true)['details']['label'], [$fenced]);
		match ($case) {
			'another queue' => $holder->onQueue("$this->id-low"),
			'another connection' => $this->useQueue('database'),
			'synchronous' => $holder->onConnection('sync'),
			'waitFor()' => $fenced->waitFor(2),
			'dontRelease()' => $fenced->dontRelease(),
		};
		ScriptedJob::$result = null;
		dispatch($holder);
		$this->runJobs(1, $holder->queue);
		$this->useQueue('redis');
		dispatch(self::job('1'));
		$this->assertTrue($this->waitsFor($this->hold(ScriptedJob::$result)));
		$this->assertSame([0, ['1']], [$this->refusals(), $this->jobsThatSaid()]);
	}

	#[DataProvider('queues')]
	public function testBehindAJobOfItsQueueNobodyWaitsOrSearchesForThatJob($queue): void
	{
		$this->useQueue($queue);
		// Longer than a label.
		Queue::createPayloadUsing(fn () => ['displayName' => str_repeat('ä', 150)]);
		$holder = $this->worker();
		dispatch(self::job('holder', [['await go']]));
		$this->assertHeard('begun', 'holder');
		dispatch(self::job('1'));
		Queue::before(fn () => DB::enableQueryLog());
		app('log')->listen(fn () => DB::disableQueryLog());
		$this->runJobs();
		$waiters = $this->redis()->keys($this->key('redislock:waiter:*'));
		$this->assertSame([1, [], []], [$this->refusals(), $waiters, DB::getQueryLog()]);
		$this->tell('go');
		$this->assertHeard('done', 'holder');
		$this->assertHeard('begun', '1', 1);
		$holder->end();
	}

	public function testAfterATimeoutItSkipsOnlyOldHoldersAndOnlyForAWhile(): void
	{
		// The worker's clock is far ahead of the server's.
		$this->travelTo(now()->addHour());
		$this->hold(name: 'first');
		$old = $this->hold(name: 'old');
		array_map(fn ($name) => dispatch(self::job($name, lock: $name)), ['first', 'old', 'new', 'old']);
		$this->assertTrue(WaitObserver::watch($this->runJobs(...)));
		$this->travel(3)->seconds();
		$this->assertFalse($this->waitsFor($old));
		$this->assertTrue($this->waitsFor($this->hold(name: 'new')));
		$this->travel(8)->seconds();
		$this->assertTrue($this->waitsFor($old));
		$this->assertSame([2, ['new', 'old']], [$this->refusals(), $this->jobsThatSaid()]);
	}

	private function hold(string|false $label = false, string $name = 'a'): RedisLock
	{
		return tap(Cache::client()->lock($name, 600, false, label: $label))->acquire();
	}
}
