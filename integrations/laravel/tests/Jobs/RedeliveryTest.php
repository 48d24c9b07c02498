<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use App\Jobs\FencedJob;
use App\Jobs\FreeJob;
use App\Jobs\ScriptedJob;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Queue\JobLabel;
use RedisLock\Laravel\Tests\Support\QueueTestCase;

/**
 * dontRelease() drops a duplicate, but not a job that meets the lock of its own earlier delivery.
 *
 * If such a job is delivered again, after a kill or after retry_after, it is requeued while its first delivery may
 * still hold the lock, and is deleted if that one succeeds. Requeueing/Redelivery only records a success that took
 * about retry_after or longer, so the job can still run twice.
 */
final class RedeliveryTest extends QueueTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		// A forced release is not repeated after a timeout.
		config(['redislock.timeout' => 30]);
	}

	protected function tearDown(): void
	{
		ScriptedJob::$scripts = [];
		parent::tearDown();
	}

	#[DataProvider('queues')]
	public function testAJobWhoseWorkerWasKilledFinishes(string $queue): void
	{
		$this->useQueue($queue);
		[$job, $duplicate] = [new FencedJob('a', [['hang'], []]), new FencedJob('duplicate')];
		$job->dontRelease = $duplicate->dontRelease = true;
		$job->expireAfter = 1000;
		Bus::chain([$job, new FreeJob('next')])->dispatch();
		$worker = $this->worker('--once');
		$this->assertHeard('begun', 'a', 1);
		$worker->end();

		dispatch($duplicate);
		$this->runJobsAfter(0);
		$this->assertSame(1, $this->jobsInQueue());
		$this->runJobsAfter(1000);
		$this->assertSame(1, $this->jobsInQueue());
		$this->assertNothingSaid();

		app(Client::class)->forceRelease('account:7');
		$this->runJobsAfter(1000, 2);
		$this->assertHeard('begun', 'a');
		$this->assertHeard('done', 'a');
		$this->assertHeard('begun', 'next');
		$this->assertHeard('done', 'next');
		$this->assertSame(0, $this->jobsInQueue());
	}

	#[TestWith(['itself', 1, 1], 'its own lock, after queue:retry')]
	#[TestWith(['itself, finished', 2, 0], 'its own minimum hold')]
	#[TestWith(['itself, second permit', 2, 1], 'its own permit')]
	#[TestWith(['another', 2, 0], 'a retry meets another job')]
	#[TestWith(['unknown', 2, 1], 'a retry meets an unknown holder')]
	#[TestWith(['unknown', 1, 0], 'a first delivery meets an unknown holder')]
	public function testWhoHoldsTheLock(string $holder, int $attempt, int $left): void
	{
		$fenced = (new Fenced('a'))->dontRelease();
		$job = new ScriptedJob(fn () => $this->fail('the lock is held'), [$fenced]);
		dispatch($job);
		$payload = json_decode(Queue::connection()->getConnection()->lpop("queues:$this->id"), true);
		// Longer than a label.
		$payload = ['attempts' => $attempt - 1, 'displayName' => str_repeat('ä', 150)] + $payload;
		Queue::pushRaw(json_encode($payload));
		$job->job = Queue::pop();
		$client = app(Client::class);
		$label = ['unknown' => false, 'another' => 'Export 17'][$holder] ?? JobLabel::of($job);
		$locks = [$client->lock('a', 1000, label: $label)];
		if ($holder === 'itself, second permit') {
			$fenced->atMost(2);
			$permit = fn (string $label) => $this->store()->semaphore('a', 2, 1000, 0.0, $label);
			$locks = [$permit('Export 17'), $permit($label)];
		}
		array_map(fn ($lock) => $this->assertNotNull($lock->acquire()), $locks);
		if ($holder === 'itself, finished') {
			$locks[0]->release(minHold: 1000);
		}
		$job->job->fire();
		$this->assertSame($left, $this->jobsInQueue());
	}

	/** By the queue's clock. Leases in Redis do not move with it. */
	private function runJobsAfter(int $seconds, int $count = 1): void
	{
		$this->travel($seconds)->seconds();
		for (; $count > 0; $count--) {
			$this->workNextJob($this->queue, $this->id, new WorkerOptions(sleep: 0, maxTries: 9));
		}
	}
}
