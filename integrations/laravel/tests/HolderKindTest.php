<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use App\Jobs\PlainJob;
use App\Jobs\ScriptedJob;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;

/** A job is parked at once only behind a holder that will wake it. Behind any other, one worker waits. */
final class HolderKindTest extends ContendedQueueTestCase
{
	#[DataProvider('queues')]
	public function testOneWorkerKeepsTheOrderBehindShortRequests($queue): void
	{
		$this->useQueue($queue);
		array_map(fn ($id) => dispatch(self::job($id)), ['paid', 'refunded']);
		$this->holdBrieflyBeforeEachJob();
		$this->runJobs(2);
		$this->assertSame([0, ['paid', 'refunded']], [$this->refusals(), $this->jobsThatSaid()]);
		$this->assertNothingLeft();
	}

	public function testItWaitsAgainOnceALongRequestHasEnded(): void
	{
		($lock = Cache::lock('a', 600))->get();
		dispatch(self::job('1'));
		$this->runJobs();
		$lock->release();
		$this->travel(600)->seconds();
		$this->runJobs();
		dispatch(self::job('2'));
		$this->holdBrieflyBeforeEachJob();
		$this->runJobs();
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
		$this->holdBrieflyBeforeEachJob(ScriptedJob::$result);
		$this->runJobs();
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

	/** TEST_PARKED_JOBS sets their number. */
	#[DataProvider('queues')]
	public function testAnUnrelatedJobRunsAfterAboutOneDeliveryOfEachJobBehindALongHolder($queue): void
	{
		$this->useQueue($queue);
		$count = (int) getenv('TEST_PARKED_JOBS') ?: 150;
		Cache::lock('a', 3600)->get();
		Queue::bulk(array_map(fn ($id) => (new PlainJob("$id"))->through([Fenced::writes('a')]), range(1, $count)));
		dispatch(new PlainJob('unrelated'));
		$this->travelTo(now()->startOfSecond());
		Queue::after(fn () => $this->travel(20)->milliseconds());
		// Rows keep their place, so each second one of them returns first.
		$this->runJobs($queue === 'database' ? (int) ($count * 1.1) : $count + 1);
		$this->assertSame([['unrelated'], $count], [$this->jobsThatSaid(), $this->jobsInQueue()]);
	}

	/** The lease stands for the holder's work. */
	private function holdBrieflyBeforeEachJob(string|false $label = false): void
	{
		Queue::before(fn () => Cache::client()->lock('a', 0.3, false, label: $label)->acquire());
	}
}
