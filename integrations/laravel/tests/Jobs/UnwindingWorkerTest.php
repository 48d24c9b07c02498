<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use App\Jobs\PlainJob;
use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Queue\Events\JobAttempted;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\Events\JobProcessed;
use Illuminate\Queue\InteractsWithQueue;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RuntimeException;

/** No other worker gets a requeued job while its last worker still holds something for it. */
final class UnwindingWorkerTest extends ContendedQueueTestCase
{
	private int $runs = 0;

	private RedisLock $holder;

	protected function setUp(): void
	{
		parent::setUp();
		$this->hold();
	}

	public static function requeues(): iterable
	{
		foreach (['redis', 'database'] as $queue) {
			foreach (['parked', 'requeueFor()', 'by default'] as $how) {
				yield "$queue, $how" => [$queue, $how];
			}
		}
	}

	#[DataProvider('requeues')]
	public function testADelayThatEndsAtOnceMeetsNoEarlierMiddleware(string $queue, string $how): void
	{
		$this->useQueue($queue);
		$slow = self::afterwards(function (): void {
			$this->travel(601)->seconds();
			$this->assertNoJobIsReady();
		});
		// The other worker would take a reservation of that age for a dead worker's.
		config(["queue.connections.$queue.retry_after" => 9000]);
		$this->dispatchJob([(new WithoutOverlapping('b'))->dontRelease(), $slow, self::lock($how)], $how);
		$this->runJobs();
		$this->assertItRunsAfterItsDelay();
	}

	#[DataProvider('queues')]
	public function testAHolderThatEndsMeanwhileDoesNotWakeItTooEarlyOrTooLate(string $queue): void
	{
		$this->useQueue($queue);
		$slow = self::afterwards($this->endAnotherHolder(...));
		$this->dispatchJob([(new WithoutOverlapping('b'))->dontRelease(), $slow, self::lock()]);
		$this->runJobs(2);
		$this->assertSame([1, 1], [$this->refusals(), $this->runs]);
		$this->assertNothingLeft();
	}

	#[DataProvider('queues')]
	public function testAHolderThatEndsDuringAListenerDoesNotWakeItTooEarlyOrTooLate(string $queue): void
	{
		$this->useQueue($queue);
		$this->afterRelease($this->endAnotherHolder(...));
		$this->dispatchJob([self::lock()]);
		$this->runJobs(2);
		$this->assertSame([1, 1], [$this->refusals(), $this->runs]);
		$this->assertNothingLeft();
	}

	public function testAPostponedReleaseDoesNotLetAHolderWakeItDuringAListener(): void
	{
		$this->afterRelease($this->endAnotherHolder(...));
		$this->dispatchJob([new WithoutOverlapping('b'), self::lock()]);
		$this->runJobs(2);
		$this->assertSame([1, 1], [$this->refusals(), $this->runs]);
		$this->assertNothingLeft();
	}

	#[DataProvider('queues')]
	public function testAWorkerInsideItsMiddlewareDoesNotCancelItsRelease(string $queue): void
	{
		$this->useQueue($queue);
		$this->dispatchJob([self::afterwards(fn () => $this->runJobs()), self::lock('requeueFor()')]);
		dispatch(self::job('inner', lock: 'b'));
		$this->runJobs();
		$this->assertSame(['inner'], $this->jobsThatSaid());
		$this->assertSame(0, $this->redis(2)->zCard("app:queues:$this->id:reserved"));
		$this->assertSame(0, DB::table('jobs')->whereNotNull('reserved_at')->count());
		$this->assertItRunsAfterItsDelay();
	}

	#[Group('since-13')]
	#[DataProvider('requeues')]
	public function testItDoesNotMeetItsMarkerForACrash(string $queue, string $how): void
	{
		$this->useQueue($queue);
		config(["queue.connections.$queue.retry_after" => 9000]);
		app('queue.worker')->setCache(Cache::store());
		Queue::createPayloadUsing(fn () => ['countCrashesAsExceptions' => true, 'maxExceptions' => 1]);
		$this->afterRelease(function (JobProcessed $event): void {
			$this->assertTrue(Cache::has("job-processing:{$event->job->uuid()}"));
			$this->travel(601)->seconds();
			$this->assertNoJobIsReady();
		});
		$this->dispatchJob([self::lock($how)], $how);
		$this->runJobs();
		$this->assertItRunsAfterItsDelay();
	}

	#[TestWith(['redis', 'parked'])]
	#[TestWith(['database', 'requeueFor()'])]
	public function testAWorkerThatExitsInAListenerHasReleasedIt(string $queue, string $how): void
	{
		$this->useQueue($queue);
		$lock = self::lock($how)->releaseAfter(1, 1);
		dispatch((new PlainJob('1'))->through([new WithoutOverlapping('b'), $lock]));
		$code = 'Queue::after(fn () => exit(7)); Artisan::call("queue:work", ["--once" => true]);';
		$worker = $this->phpProcess('-r', Process::EVALUATE, $code);
		$this->assertSame(7, $worker->wait(), $worker->output());
		$this->holder->release();
		$this->travel(2)->seconds();
		$this->runJobs();
		$this->assertSame(['1'], $this->jobsThatSaid());
		$this->assertNothingLeft();
	}

	/** Another worker gets it after retry_after, as if the first had been killed in the middleware. */
	public function testItsTryIsRefundedBeforeTheRelease(): void
	{
		$attempts = null;
		$killed = self::afterwards(function () use (&$attempts): void {
			$this->travel(601)->seconds();
			$attempts = Queue::pop()->attempts();
		});
		$this->dispatchJob([$killed, self::lock('requeueFor()')]);
		$this->runJobs();
		$this->assertSame(1, $attempts);
	}

	#[TestWith(['redis', 1])]
	#[TestWith(['redis', 2])]
	#[TestWith(['database', 1])]
	#[TestWith(['database', 2])]
	public function testAfterAnExceptionFromEarlierMiddlewareItFailsOrRuns(string $queue, int $tries): void
	{
		$this->useQueue($queue);
		$this->collectReports();
		$failures = 0;
		Event::listen(function (JobFailed $event) use (&$failures): void {
			$failures++;
		});
		Queue::createPayloadUsing(fn () => ['maxTries' => $tries]);
		$throws = self::afterwards(fn () => throw new RuntimeException());
		dispatch(new ScriptedJob(fn () => $this->runs++, [$throws, self::lock('by default')]));
		$this->runJobs();
		$this->holder->release();
		$this->travel(601)->seconds();
		$this->runJobs();
		// On the database queue, the worker already sees the refunded try.
		$this->assertSame($tries === 1 && $queue === 'redis' ? [1, 0] : [0, 1], [$failures, $this->runs]);
		$this->assertSame(0, $this->jobsInQueue());
	}

	#[TestWith(['no worker'])]
	#[TestWith(['no events'])]
	public function testItIsReleasedAtOnceWith(string $case): void
	{
		if ($case === 'no events') {
			Event::fake();
		}
		$this->dispatchJob([new WithoutOverlapping('b'), self::lock('requeueFor()')]);
		$this->dispatchJob([self::lock()]);
		if ($case === 'no events') {
			$this->runJobs(2);
		} else {
			Queue::pop()->fire();
			Queue::pop()->fire();
		}
		$this->assertSame(2, $this->redis(2)->zCard("app:queues:$this->id:delayed"));
		$this->assertCount(1, $this->redis(2)->keys("*$this->id*parked*"));
	}

	#[TestWith([[]], 'all')]
	#[TestWith([[JobProcessed::class]], 'JobProcessed')]
	#[TestWith([[JobAttempted::class]], 'JobAttempted')]
	public function testASnoozedRowIsReleasedIfATestFakesEvents(array $events): void
	{
		$this->useQueue('database');
		Event::fake($events);
		$this->dispatchJob([self::lock()]);
		$this->runJobs();
		$this->assertSame([null], DB::table('jobs')->pluck('reserved_at')->all());
		$this->assertItRunsAfterItsDelay();
	}

	#[DataProvider('requeues')]
	public function testADeleteByEarlierMiddlewareOnlyRemovesASnoozedRow(string $queue, string $how): void
	{
		$this->useQueue($queue);
		$this->dispatchJob([self::afterwards(fn (ScriptedJob $job) => $job->delete()), self::lock($how)], $how);
		$this->runJobs();
		$this->assertSame([$queue, $how] === ['database', 'parked'] ? 0 : 1, $this->jobsInQueue());
	}

	#[DataProvider('requeues')]
	public function testItDoesNotReturnAfterEarlierMiddlewareHasFailedIt(string $queue, string $how): void
	{
		$this->useQueue($queue);
		$this->dispatchJob([self::afterwards(fn (ScriptedJob $job) => $job->fail()), self::lock($how)], $how);
		$this->runJobs();
		$this->assertSame([1, 0], [$this->refusals(), $this->jobsInQueue()]);
	}

	#[TestWith(['server has gone away', 1])]
	#[TestWith(['the disk is full', 2])]
	public function testAFailedReleaseOnlyEndsAWorkerThatHasLostItsConnection(string $error, int $jobs): void
	{
		$this->useQueue('database');
		dispatch((new PlainJob('1'))->through([new WithoutOverlapping('b'), self::lock('by default')]));
		dispatch(new PlainJob('2'));
		$code = <<<PHP
			DB::beforeExecuting(fn (\$sql) => str_starts_with(\$sql, 'insert') && throw new PDOException('$error'));
			Queue::after(fn () => print 'processed ');
			Artisan::call('queue:work', ['--stop-when-empty' => true, '--sleep' => 0]);
			PHP;
		$worker = $this->phpProcess('-r', Process::EVALUATE, $code);
		$this->assertSame(0, $worker->wait(), $worker->output());
		$this->assertSame($jobs, substr_count($worker->output(), 'processed'));
		$this->assertSame(1, DB::table('jobs')->whereNotNull('reserved_at')->count());
	}

	#[DataProvider('requeues')]
	public function testItKeepsTheDelayThatEarlierMiddlewareChooses(string $queue, string $how): void
	{
		$this->useQueue($queue);
		$patient = self::afterwards(fn (ScriptedJob $job) => $job->release(1200));
		$this->dispatchJob([$patient, self::lock($how)], 'using a try');
		$this->runJobs();
		$this->endAnotherHolder();
		$this->travel(601)->seconds();
		$this->assertItRunsAfterItsDelay();
	}

	public function testItIsNotDoubledIfAnotherWorkerRunsItAfterTheApplicationsRelease(): void
	{
		$impatient = self::afterwards(function (ScriptedJob $job): void {
			$job->release();
			$this->holder->release();
			$this->runJobs();
		});
		$this->dispatchJob([$impatient, self::lock()]);
		$this->runJobs();
		$this->assertSame(1, $this->runs);
		$this->assertNothingLeft();
	}

	public function testAJobsOwnReleaseStillDecidesAtOnce(): void
	{
		$job = new class {
			use InteractsWithQueue;

			public function release($delay = 0): void
			{
				$this->delete();
			}
		};
		$seen = null;
		$middleware = function (ScriptedJob $scripted) use ($job, &$seen): void {
			self::lock('by default')->handle($job->setJob($scripted->job), $this->fail(...));
			$seen = [$scripted->job->isDeleted(), $scripted->job->isReleased()];
		};
		$this->dispatchJob([$middleware]);
		$this->runJobs();
		$this->assertSame([true, false], $seen);
	}

	#[TestWith([false], 'alone')]
	#[TestWith([true], 'after other middleware')]
	public function testSnoozingTakesFewCommandsOfTheQueue(bool $hasMiddleware): void
	{
		app('redis')->enableEvents();
		app('redis')->purge('queue');
		$commands = [];
		$this->dispatchJob([...$hasMiddleware ? [new WithoutOverlapping('b')] : [], self::lock()]);
		Queue::before(function () use (&$commands): void {
			app('redis')->connection('queue')->listen(function ($event) use (&$commands): void {
				if ($event->connectionName === 'queue') {
					$commands[] = $event->command;
				}
			});
		});
		$this->runJobs();
		// A postponed release also asks whether the job is still reserved.
		$steps = 'the refund, the release, the registration and the look for parked jobs';
		$this->assertCount($hasMiddleware ? 5 : 4, $commands, $steps);
	}

	private static function lock(string $how = 'parked'): Fenced
	{
		$lock = match ($how) {
			'parked' => Fenced::writes('a'),
			'requeueFor()' => (new Fenced('a'))->requeueFor(9000),
			'by default' => new Fenced('a'),
		};
		return $lock->releaseAfter(600, 600);
	}

	/** A middleware that takes the step on the job's way out, the first time only. */
	private static function afterwards(Closure $step): Closure
	{
		return static function (object $job, Closure $next) use (&$step): void {
			$next($job);
			$pending = $step;
			$step = null;
			$pending?->__invoke($job);
		};
	}

	/** Takes the step in a listener for JobProcessed, the first time only. */
	private function afterRelease(Closure $step): void
	{
		Queue::after(static function (JobProcessed $event) use (&$step): void {
			$pending = $step;
			$step = null;
			$pending?->__invoke($event);
		});
	}

	/** With the label of a job of each queue, so that others are snoozed at once. Its release wakes nobody. */
	private function hold(): void
	{
		$notes = array_map(fn ($queue) => ' [wakes ' . hash('xxh32', "$queue $this->id") . ']', ['redis', 'database']);
		$this->holder = Cache::client()->lock('a', 9000, false, label: 'Holder' . implode($notes));
		$this->assertNotNull($this->holder->acquire());
	}

	private function dispatchJob(array $middleware, string $how = 'parked'): void
	{
		Queue::createPayloadUsing(fn () => ['maxTries' => $how === 'using a try' ? 2 : 1]);
		dispatch(new ScriptedJob(fn () => $this->runs++, $middleware));
	}

	/** Lets another worker run a job that holds the lock, and that wakes a snoozed job when it ends. */
	private function endAnotherHolder(): void
	{
		$this->holder->release();
		dispatch(self::job('holder'));
		$this->workOnce();
		$this->assertSame(['holder'], $this->jobsThatSaid());
		$this->assertNoJobIsReady();
	}

	/** The worker reports a failed assertion, so assertNothingLeft() notices it. */
	private function assertNoJobIsReady(): void
	{
		$this->assertNull(Queue::pop(), 'another worker has got the job');
	}

	private function assertItRunsAfterItsDelay(): void
	{
		$this->holder->release();
		$this->runJobs();
		$this->assertSame([0, 1], [$this->runs, $this->jobsInQueue()]);
		$this->travel(601)->seconds();
		$this->runJobs();
		$this->assertSame([1, 1], [$this->refusals(), $this->runs]);
		$this->assertNothingLeft();
	}
}
