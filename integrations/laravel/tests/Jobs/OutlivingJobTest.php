<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use App\Jobs\PlainJob;
use App\Jobs\ScriptedJob;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RuntimeException;

/** The second delivery of a job with dontRelease() runs only if the first did not finish. */
final class OutlivingJobTest extends ContendedQueueTestCase
{
	/** So short that each job counts as having outlived it. */
	protected int $retryAfter = 1;

	#[TestWith(['redis', false])]
	#[TestWith(['redis', true])]
	#[TestWith(['database', false])]
	#[TestWith(['database', true])]
	public function testItAndItsChainFinishOnce($queue, $anotherHoldsTheLock): void
	{
		$this->useQueue($queue);
		$worker = $this->deliverTwice([['await go'], []]);
		$this->tell('go');
		$this->assertSame(0, $worker->wait(), $worker->output());
		if ($anotherHoldsTheLock) {
			Cache::client()->lock('a', 600, false)->acquire();
		}
		$this->runLater();
		$this->assertSame(['long', 'next'], $this->jobsThatSaid());
		$this->assertNothingLeft();
	}

	#[DataProvider('queues')]
	public function testAKilledJobFinishesOnce($queue): void
	{
		$this->useQueue($queue);
		$this->deliverTwice([['hang'], []])->end();
		Cache::lock('a')->forceRelease();
		$this->runLater();
		$this->assertSame(['long', 'next'], $this->jobsThatSaid());
		$this->assertNothingLeft();
	}

	public function testAWorkerThatDiesBeforeTheChainAdvancesLosesNoJob(): void
	{
		$die = 'Event::listen(Illuminate\Queue\Events\JobQueueing::class, fn () => posix_kill(getmypid(), SIGKILL));'
			. ' Artisan::call("queue:work", ["--once" => true]);';
		$worker = $this->deliverTwice([['await go'], []], fn () => $this->phpProcess('-r', Process::EVALUATE, $die));
		$this->tell('go');
		$this->assertSame(-SIGKILL, $worker->wait(), $worker->output());
		$this->runLater();
		$this->assertSame([['long'], 1], [$this->jobsThatSaid(), $this->jobsInQueue()]);

		[$record] = $this->redis()->keys($this->key('redislock:job:*'));
		$this->assertContains($this->redis()->ttl($record), range(1, 30));
		$this->redis()->del($record);
		$this->runLater();
		$this->assertSame(['long', 'next'], $this->jobsThatSaid());
		$this->assertNothingLeft();
	}

	#[TestWith(['throw x'])]
	#[TestWith(['release 0'])]
	public function testAJobThatDidNotSucceedRunsAgain($step): void
	{
		$job = (new PlainJob('1', [[$step], []]))->through([(new Fenced('a'))->dontRelease()]);
		$job->tries = 2;
		dispatch($job);
		$this->runJobs(2);
		$this->assertSame(['1', '1'], $this->jobsThatSaid('begun'));
	}

	public function testAJobRunsAgainIfItsOuterMiddlewareThrows(): void
	{
		$runs = 0;
		$outer = function ($job, $next) {
			$next($job);
			throw_if($job->attempts() === 1, new RuntimeException());
		};
		app('queue')->createPayloadUsing(fn () => ['maxTries' => 2]);
		dispatch(new ScriptedJob(function () use (&$runs) {
			$runs++;
		}, [$outer, (new Fenced('a'))->dontRelease()]));
		$this->runJobs(2);
		$this->assertSame(2, $runs);
	}

	public function testABatchCountsItOnceOnAQuorum(): void
	{
		$quorum = $this->useQuorum();
		$runs = 0;
		app('queue')->createPayloadUsing(fn () => ['maxTries' => 2]);
		$batch = Bus::batch([new ScriptedJob(function () use (&$runs) {
			if (++$runs === 1) {
				$this->runLater();
			}
		}, [Fenced::writes('a')->waitFor(0)->dontRelease()])])->dispatch();
		$this->runJobs();
		$this->assertSame(1, $this->jobsInQueue());
		$this->runLater();
		$this->assertSame([1, 0], [$runs, $batch->fresh()->pendingJobs]);
		$this->assertSame([], $quorum->nodes[0]->connect()->must('KEYS', $this->key('redislock:job:*')));
		$this->assertNothingLeft();
	}

	public function testAJobThatEndsInTimeLeavesNoRecord(): void
	{
		config(['queue.connections.redis.retry_after' => 900]);
		dispatch((new PlainJob('1'))->through([(new Fenced('a'))->dontRelease()]));
		$this->runJobs();
		$this->assertSame(['1'], $this->jobsThatSaid());
		$this->assertNothingLeft();
	}

	public function testAJobThatTakesTooLongLeavesARecord(): void
	{
		config(['queue.connections.redis.retry_after' => 2]);
		dispatch(new ScriptedJob(fn () => sleep(1), [(new Fenced('a'))->dontRelease()]));
		$this->runJobs();
		$this->assertCount(1, $this->redis()->keys($this->key('redislock:job:*:finished')));
	}

	/** A worker begins a job with two tries. Its second delivery meets that lock three times. */
	private function deliverTwice($attempts, $startWorker = null): Process
	{
		$job = (new PlainJob('long', $attempts))->through([(new Fenced('a'))->dontRelease()]);
		$job->tries = 2;
		Bus::chain([$job, new PlainJob('next')])->dispatch();
		$worker = $startWorker === null ? $this->worker('--once') : $startWorker();
		$this->assertHeard('begun', 'long', 1);
		array_map(fn () => $this->runLater(), range(1, 3));
		$this->assertSame([3, 1], [$this->refusals(), $this->jobsInQueue()]);
		// A run in this process ends in time.
		config(["queue.connections.$this->queue.retry_after" => 900]);
		return $worker;
	}

	private function runLater(): void
	{
		$this->travel(100)->seconds();
		$this->runJobs(3);
	}
}
