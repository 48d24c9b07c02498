<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Support;

use App\Jobs\PlainJob;
use App\Jobs\ScriptedJob;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\DB;
use Quorum;
use RedisLock;
use RedisLock\Laravel\Fenced;

require_once __DIR__ . '/../../../../tests/php/quorum/quorum.inc';

/** Jobs that meet at a lock. Unless a test starts a worker, they run in this process, by Laravel's clock. */
abstract class ContendedQueueTestCase extends QueueTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		config(['queue.batching.database' => 'pgsql']);
		DB::statement('CREATE TABLE job_batches (id text PRIMARY KEY, name text, total_jobs int, pending_jobs int,
			failed_jobs int, failed_job_ids text, options text, cancelled_at int, created_at int, finished_at int)');
	}

	protected function tearDown(): void
	{
		ScriptedJob::$scripts = [];
		$connections = DB::getConnections();
		parent::tearDown();
		// The application of a finished test can stay in memory, and the servers allow only so many connections.
		array_map(fn ($connection) => $connection->disconnect(), $connections);
	}

	protected function environment(): array
	{
		return parent::environment() + ['TEST_TIMEOUT' => '10', 'HORIZON_PREFIX' => "$this->id-horizon:"];
	}

	/** It has one try. Its delay is so long that only a wake-up or travel() brings it back. */
	protected static function job($id, $attempts = [[]], $lock = 'a')
	{
		return (new PlainJob($id, $attempts))->through([Fenced::writes($lock)->releaseAfter(600, 600)]);
	}

	protected function runJobs($count = 1, $queue = null): void
	{
		for (; $count > 0; $count--) {
			$this->workNextJob($this->queue, $queue ?? $this->id, new WorkerOptions(sleep: 0));
		}
	}

	/** Runs one job, and returns whether it began a full wait for its lock. If so, the holder releases the lock. */
	protected function waitsFor(RedisLock $holder): bool
	{
		$this->assertTrue($holder->isHeld());
		return WaitObserver::watch($this->runJobs(...), $holder->release(...));
	}

	/** The jobs that have said that word since the last call, in order. */
	protected function jobsThatSaid($what = 'done'): array
	{
		[$said] = $this->redis(3)->multi()->lRange("$this->id:said", 0, -1)->del("$this->id:said")->exec();
		return array_column(array_filter(array_map(json_decode(...), $said), fn ($one) => $one->what === $what), 'job');
	}

	protected function refusals(): int
	{
		return substr_count((string) @file_get_contents($this->environment()['TEST_LOG']), 'found its lock held');
	}

	protected function assertNothingLeft(): void
	{
		$this->assertSame(0, $this->jobsInQueue());
		$this->assertSame(0, DB::table('failed_jobs')->count());
		$this->assertSame([], $this->redis(2)->keys("*$this->id*parked*"));
		// The flag of a database queue is left to expire.
		$flags = $this->queue === 'database' ? $this->redis()->keys($this->key('redislock:parked:*')) : [];
		$this->assertNotContains(-1, array_map($this->redis()->pttl(...), $flags));
		$this->assertEqualsCanonicalizing($flags, $this->redis()->keys($this->key('redislock:*')));
		$this->assertStringNotContainsString('.ERROR', (string) @file_get_contents($this->environment()['TEST_LOG']));
	}

	/** The servers live as long as the result. */
	protected function useQuorum(): Quorum
	{
		$quorum = Quorum::start(3, ready: false);
		config(['cache.stores.redislock.servers' => $quorum->dsns()]);
		app('cache')->forgetDriver('redislock');
		$this->store()->client()->initializeQuorum();
		return $quorum;
	}
}
