<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Unique;

use App\Jobs\UnstartedJob;
use App\Jobs\UnstartedListener;
use App\Jobs\UpdateBalance;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Tests\Support\QueueTestCase;

/** The unique lock of a ShouldBeUniqueUntilProcessing job that has not started yet. */
final class UniqueUntilProcessingTest extends QueueTestCase
{
	#[TestWith(['cannot be restored'])]
	#[TestWith(['cannot list its middleware'])]
	#[TestWith(['middleware throws'])]
	#[TestWith(['middleware fails it'])]
	#[TestWith(['middleware releases and fails it'])]
	public function testAJobThatFailsBeforeItStartsReleasesItsLock(string $way): void
	{
		$job = new UnstartedJob($way);
		dispatch($job);
		$this->assertLocked(self::uniqueName($job));
		$this->workOnce();
		$this->assertSame(1, DB::table('failed_jobs')->count());
		$this->assertFree(self::uniqueName($job));
	}

	public function testAJobThatTimesOutBeforeItStartsReleasesItsLock(): void
	{
		$this->assertTrue(Cache::lock('held', 600)->get());
		$job = new UnstartedJob('times out while it waits');
		dispatch($job);
		$worker = $this->worker('--timeout=1');
		$this->assertNotSame(0, $worker->wait(), $worker->output());
		$this->assertStringContainsString('TimeoutExceededException', DB::table('failed_jobs')->sole()->exception);
		$this->assertFree(self::uniqueName($job));
	}

	#[Group('since-12')]
	public function testAListenerThatRunsOutOfTriesReleasesItsLock(): void
	{
		$this->assertTrue(Cache::lock('held', 600)->get());
		Event::listen('changed', UnstartedListener::class);
		event('changed');
		event('changed');
		$this->assertSame(1, $this->jobsInQueue());
		$this->workUntilEmpty();
		$this->assertSame(1, DB::table('failed_jobs')->count());
		event('changed');
		$this->assertSame(1, $this->jobsInQueue());
	}

	public function testAJobKeepsItsLockForItsRetry(): void
	{
		$job = new UnstartedJob('cannot list its middleware');
		dispatch($job);
		$owner = $this->assertLocked(self::uniqueName($job));
		$this->workOnce('--tries=2');
		$this->assertSame(1, $this->jobsInQueue());
		$this->assertSame($owner, $this->assertLocked(self::uniqueName($job)));
	}

	public function testFailedCanDispatchASuccessorWhichKeepsItsOwnLock(): void
	{
		$job = new UnstartedJob('has no tries left');
		$job->dispatchesSuccessor = true;
		dispatch($job);
		$owner = $this->assertLocked(self::uniqueName($job));
		$this->workUntilEmpty();
		$this->assertSame(1, Queue::size('successors'));
		$this->assertNotSame($owner, $this->assertLocked(self::uniqueName($job)));
	}

	#[DataProvider('queues')]
	public function testTheRecipeRunsOneJobAndKeepsOneWaiting(string $queue): void
	{
		$this->useQueue($queue);
		DB::unprepared('CREATE TABLE bookings (account_id INT, cents INT); CREATE TABLE accounts (id INT, cents INT)');
		DB::table('accounts')->insert(['id' => 7, 'cents' => 0]);
		$book = static function (int $times): void {
			foreach (range(1, $times) as $_) {
				DB::table('bookings')->insert(['account_id' => 7, 'cents' => 1]);
				UpdateBalance::dispatch(7);
			}
		};
		$book(3);
		$this->assertSame(1, $this->jobsInQueue());

		// A row lock stops the first job between its read and its write.
		$blocker = DB::connectUsing('blocker', DB::getConfig());
		$blocker->beginTransaction();
		$session = $blocker->scalar('SELECT pg_backend_pid() FROM accounts FOR UPDATE');
		$running = $this->worker('--once');
		$isBlocked = 'SELECT 1 FROM pg_stat_activity WHERE ? = ANY(pg_blocking_pids(pid))';
		$this->until(static fn () => DB::select($isBlocked, [$session]) !== []);
		$book(3);
		$this->assertSame(2, $this->jobsInQueue());

		// The second job finds the account's lock held, and is still the only one that waits.
		$this->workOnce();
		$book(3);
		$this->assertSame(2, $this->jobsInQueue());

		$blocker->rollBack();
		$this->assertSame(0, $running->wait(), $running->output());
		$this->assertSame(3, DB::table('accounts')->value('cents'));
		$this->worker();
		$this->until(fn () => $this->jobsInQueue() === 0);
		$this->assertSame(9, DB::table('accounts')->value('cents'));
		$this->assertSame(0, DB::table('failed_jobs')->count());
		$this->assertFree(self::uniqueName(new UpdateBalance(7)));
	}
}
