<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Unique;

use App\Jobs\UniqueJob;
use App\Jobs\UniqueScriptedJob;
use DomainException;
use Illuminate\Bus\UniqueLock;
use Illuminate\Database\Events\QueryExecuted;
use Illuminate\Queue\Events\JobQueued;
use Illuminate\Queue\Events\JobQueueing;
use Illuminate\Queue\NullQueue;
use Illuminate\Queue\Connectors\ConnectorInterface;
use Illuminate\Redis\Events\CommandExecuted;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Redis;
use Illuminate\Support\Facades\Schema;
use Laravel\Horizon\Horizon;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Tests\Support\QueueTestCase;
use Throwable;

/** A unique job has its lock for as long as it is queued or running, and no longer. */
final class UniqueOrphanTest extends QueueTestCase
{
	#[DataProvider('queues')]
	public function testClearingReleasesTheLocksOfWaitingJobs(string $queue): void
	{
		$this->useQueue($queue);
		dispatch(new UniqueJob('running', [['await go']]));
		$worker = $this->worker('--once');
		$this->assertHeard('begun', 'running');
		dispatch(new UniqueJob('elsewhere'))->onQueue("$this->id-other");
		dispatch(new UniqueJob('delayed'))->delay(100);
		Queue::push('a job without a lock');
		foreach (range(1, 201) as $id) {
			dispatch(new UniqueJob("$id"));
		}

		Artisan::call(class_exists(Horizon::class) && $queue === 'redis' ? 'horizon:clear' : 'queue:clear');

		$this->assertStringContainsString('Cleared 204 jobs', Artisan::output());
		$this->assertSame(0, $this->jobsInQueue());
		$this->assertSame(['elsewhere', 'running'], $this->locked());
		$this->tell('go');
		$this->assertSame(0, $worker->wait(), $worker->output());
		$this->assertSame(['elsewhere'], $this->locked());
	}

	public function testClearingLeavesTheLockOfALaterJob(): void
	{
		dispatch(new UniqueJob('a'));
		Cache::lock(self::uniqueName(new UniqueJob('a')))->forceRelease();
		dispatch(new UniqueJob('a'))->onQueue("$this->id-other");
		Artisan::call('queue:clear');
		$this->assertSame(['a'], $this->locked());
	}

	public function testTheQueueIsClearedWithoutTheLocksServer(): void
	{
		dispatch(new UniqueJob('a'));
		dispatch(new UniqueJob('b'));
		config(['cache.default' => 'dead']);
		$reports = $this->collectReports();
		$this->assertSame(0, Artisan::call('queue:clear'));
		$this->assertSame([0, [], 1], [$this->jobsInQueue(), $this->locked(), count($reports)]);
	}

	public function testARefusedClearReleasesNothing(): void
	{
		dispatch(new UniqueJob('a'));
		$this->app['env'] = 'production';
		Artisan::call('queue:clear', ['--no-interaction' => true]);
		$this->assertSame([1, ['a']], [$this->jobsInQueue(), $this->locked()]);
	}

	#[TestWith(['queue:clear'])]
	#[TestWith(['queue:work --once'])]
	public function testTheLockOfAnotherTenant(string $command): void
	{
		dispatch(new UniqueJob('a'));
		$this->store()->setPrefix("$this->id:central:");
		Artisan::call($command);
		$this->assertSame([0, []], [$this->jobsInQueue(), $this->locked()]);
	}

	#[TestWith(['dead', 'phpredis'])]
	#[TestWith(['dead', 'predis'])]
	#[TestWith(['database', 'phpredis'])]
	public function testAFailedPush(string $connection, string $client): void
	{
		$this->useClient($client);
		config(['queue.connections.dead' => ['driver' => 'redis', 'connection' => 'dead', 'queue' => 'default']]);
		Schema::drop('jobs');
		$push = fn () => $this->failure(function () use ($connection) {
			dispatch(new UniqueJob('a'))->onConnection($connection);
		});
		$push();
		// Horizon keeps the last job.
		if (class_exists(Horizon::class)) {
			$this->app->terminate();
		}
		$this->assertSame([], $this->locked());

		$keptByTheApplication = $push();
		dispatch(new UniqueJob('a'));
		unset($keptByTheApplication);
		$this->assertSame([1, ['a']], [$this->jobsInQueue(), $this->locked()]);
	}

	#[TestWith(['redis'])]
	#[TestWith(['sync'])]
	public function testAJobThatCannotBeSerialized(string $connection): void
	{
		$job = new UniqueScriptedJob(fn () => null, [], fn () => null);
		$this->failure(function () use ($job, $connection) {
			dispatch($job)->onConnection($connection);
		});
		$this->app->terminate();
		$this->assertSame([], $this->locked());
	}

	#[DataProvider('queues')]
	public function testAPushThatThrowsAfterItHasStoredTheJob(string $queue): void
	{
		$this->useQueue($queue);
		Event::forget(JobQueued::class);
		Event::listen(JobQueued::class, fn () => throw new DomainException());
		foreach (['ready' => null, 'delayed' => 100] as $id => $delay) {
			$this->failure(function () use ($id, $delay) {
				dispatch(new UniqueJob($id))->delay($delay);
			});
		}
		$this->app->terminate();
		$locked = $this->laravelReleasesAfterAFailedPush() ? [] : ['delayed', 'ready'];
		$this->assertSame([2, $locked], [$this->jobsInQueue(), $this->locked()]);
	}

	/** Asks Laravel's own lock. Newer versions release it whenever dispatch() throws, and such a release is obeyed. */
	private function laravelReleasesAfterAFailedPush(): bool
	{
		$job = new class ('control') extends UniqueJob {
			public function uniqueVia()
			{
				return Cache::store('array');
			}
		};
		// An anonymous class cannot be serialized.
		$this->failure(function () use ($job) {
			dispatch($job);
		});
		return (new UniqueLock(Cache::store('array')))->acquire($job);
	}

	public function testARollbackDeletesTheJobsOfADatabaseQueue(): void
	{
		$this->useQueue('database');
		$push = static function (string $id): void {
			dispatch(new UniqueJob($id));
		};
		DB::transaction(fn () => $push('committed'));
		DB::beginTransaction();
		$push('outer');
		DB::transaction(fn () => $push('inner'));
		DB::beginTransaction();
		$push('savepoint');
		DB::rollBack();
		$this->assertSame([3, ['committed', 'inner', 'outer']], [$this->jobsInQueue(), $this->locked()]);
		DB::rollBack();
		$this->assertSame([1, ['committed']], [$this->jobsInQueue(), $this->locked()]);
	}

	public function testARollbackLeavesAJobThatWasCommittedImplicitly(): void
	{
		$this->useQueue('database');
		DB::beginTransaction();
		dispatch(new UniqueJob('a'));
		DB::getPdo()->commit();
		DB::rollBack();
		$this->assertSame([1, ['a']], [$this->jobsInQueue(), $this->locked()]);
	}

	public function testAQueueThatCannotBeAskedKeepsTheLock(): void
	{
		Queue::extend('opaque', fn () => new class implements ConnectorInterface {
			public function connect(array $config): NullQueue
			{
				return new class extends NullQueue {
					public function push($job, $data = '', $queue = null): void
					{
						$payload = $this->createPayload($job, 'default');
						$this->enqueueUsing($job, $payload, $queue, null, fn () => throw new DomainException());
					}
				};
			}
		});
		config(['queue.connections.opaque' => ['driver' => 'opaque']]);
		$this->failure(function () {
			// As dispatch() does it, but without the release that newer versions make after any failure.
			$job = (new UniqueJob('a'))->onConnection('opaque');
			if ((new UniqueLock(Cache::store()))->acquire($job)) {
				Bus::dispatch($job);
			}
		});
		$this->assertSame(['a'], $this->locked());
		$this->assertStringContainsString('lock was kept', file_get_contents($this->environment()['TEST_LOG']));
	}

	public function testAPushThatIsStillToComeKeepsItsLock(): void
	{
		$again = 0;
		Event::listen(JobQueueing::class, function () use (&$again) {
			if ($again++ === 0) {
				dispatch(new UniqueJob('a'));
			}
		});
		DB::transaction(function () {
			DB::afterCommit(function () {
				dispatch(new UniqueJob('a'));
			});
			dispatch(new UniqueJob('a'))->afterCommit();
			dispatch(new UniqueJob('a'));
		});
		dispatch(new UniqueJob('b'))->afterResponse();
		dispatch(new UniqueJob('b'));
		$this->assertSame([1, ['a', 'b']], [$this->jobsInQueue(), $this->locked()]);
	}

	public function testAPushThatFailsAfterTheCommitLosesItsLockWhileItsJobIsReferenced(): void
	{
		$this->useQueue('database');
		Schema::drop('jobs');
		$job = (new UniqueJob('a'))->afterCommit();
		DB::beginTransaction();
		dispatch($job);
		$this->app->terminate();
		$this->assertSame(['a'], $this->locked());
		$this->failure(fn () => DB::commit());
		$this->app->terminate();
		$this->assertSame([], $this->locked());
	}

	public function testARollback(): void
	{
		DB::beginTransaction();
		dispatch(new UniqueJob('a'))->afterCommit();
		DB::rollBack();
		gc_collect_cycles();
		$this->assertSame([], $this->locked());
	}

	/** Laravel runs no rollback callback of a savepoint that has ended, and Laravel 11 has no such callbacks. */
	#[DataProvider('queues')]
	public function testARollbackDoesNotSearchTheQueueForJobsThatAwaitedTheCommit(string $queue): void
	{
		$this->useQueue($queue);
		Redis::enableEvents();
		$searches = [];
		Event::listen([QueryExecuted::class, CommandExecuted::class], static function ($event) use (&$searches): void {
			$searches[] = $event->sql ?? $event->command;
		});
		DB::beginTransaction();
		dispatch(new UniqueJob('a'))->afterCommit();
		dispatch(new UniqueJob('b'))->afterCommit()->delay(100);
		DB::transaction(static function (): void {
			dispatch(new UniqueJob('c'))->afterCommit();
		});
		$this->assertSame(['a', 'b', 'c'], $this->locked());
		DB::rollBack();
		gc_collect_cycles();
		$this->assertSame([[], []], [$searches, $this->locked()]);
	}

	public function testAJobThatCannotBeEncodedLosesItsLockBeforeTheTransactionEnds(): void
	{
		DB::beginTransaction();
		rescue(static function (): void {
			dispatch(new UniqueJob('a', [["Caf\xe9"]]))->afterCommit();
		}, report: false);
		gc_collect_cycles();
		$this->assertSame([], $this->locked());
		DB::rollBack();
	}

	/** Only the queue itself can then tell that it has the job. */
	#[DataProvider('queues')]
	public function testAJobThatIsPushedWithoutEventsKeepsItsLock(string $queue): void
	{
		$this->useQueue($queue);
		// Event::fake() would keep the jobs alive, so that nothing would try to release their locks.
		array_map(Event::forget(...), [JobQueueing::class, JobQueued::class]);
		DB::transaction(static function (): void {
			dispatch(new UniqueJob('a'))->afterCommit();
			dispatch(new UniqueJob('b'));
		});
		gc_collect_cycles();
		$this->assertSame([2, ['a', 'b']], [$this->jobsInQueue(), $this->locked()]);
	}

	/** The insert is on another connection, so the rollback leaves the job in the queue. */
	public function testABulkInsertThatIgnoresAfterCommitKeepsItsLock(): void
	{
		$this->useQueue('database');
		config(['database.connections.other' => ['driver' => 'sqlite', 'database' => ':memory:']]);
		DB::connection('other')->beginTransaction();
		$job = (new UniqueJob('a'))->afterCommit();
		(new UniqueLock(Cache::store()))->acquire($job);
		Queue::bulk([$job]);
		unset($job);
		DB::connection('other')->rollBack();
		gc_collect_cycles();
		// A later Laravel may let bulk() wait for the commit.
		$this->assertCount($this->jobsInQueue(), $this->locked());
	}

	/** Laravel then releases another name. */
	public function testARollbackReleasesTheLockOfAJobWhoseUniqueIdHasChanged(): void
	{
		DB::beginTransaction();
		dispatch($job = new UniqueScriptedJob(fn () => null, [], 'a'))->afterCommit();
		$job->data = 'b';
		unset($job);
		DB::rollBack();
		gc_collect_cycles();
		$this->assertSame([], $this->locked());
	}

	#[Group('since-12')]
	public function testAFailoverQueue(): void
	{
		config([
			'queue.connections.dead' => ['driver' => 'redis', 'connection' => 'dead', 'queue' => 'default'],
			'queue.connections.both' => ['driver' => 'failover', 'connections' => ['dead', 'redis']],
		]);
		dispatch(new UniqueJob('a'))->onConnection('both');
		$this->app->terminate();
		$this->assertSame([1, ['a']], [$this->jobsInQueue(), $this->locked()]);
		Artisan::call('queue:clear');
		$this->assertSame([], $this->locked());
	}

	public function testAJobWhoseUniqueIdChangesReleasesItsOwnLock(): void
	{
		dispatch(new UniqueScriptedJob(fn ($job) => $job->data = 'b', [], 'a'));
		dispatch(new UniqueScriptedJob(fn () => null, [], 'b'));
		Artisan::call('queue:work', ['--once' => true]);
		$this->assertSame([1, ['b']], [$this->jobsInQueue(), $this->locked()]);
	}

	#[TestWith(['queue:clear'])]
	#[TestWith(['queue:work --once'])]
	public function testAUniqueIdOfAnyLength(string $command): void
	{
		$id = str_repeat('x', 2000);
		dispatch(new UniqueScriptedJob(fn ($job) => $job->data = 'b', [], $id));
		$this->assertSame([$id], $this->locked());
		Artisan::call($command);
		$this->assertSame([], $this->locked());
	}

	public function testADroppedDispatchIsLogged(): void
	{
		dispatch(new UniqueJob('a'));
		dispatch(new UniqueJob('a'));
		$lines = file($this->environment()['TEST_LOG']);
		$this->assertCount(1, $lines);
		$this->assertMatchesRegularExpression('/INFO: A unique job was not dispatched.*UniqueJob:a/', $lines[0]);
	}

	/** @return list<string> the unique ids that are locked */
	private function locked(): array
	{
		return collect($this->redis()->keys($this->key('laravel_unique_job:*')))
			->map(fn (string $key) => substr(strrchr($key, ':'), 1))->sort()->values()->all();
	}

	private function failure(callable $dispatch): Throwable
	{
		$problem = rescue($dispatch, fn (Throwable $problem) => $problem, false);
		$this->assertInstanceOf(Throwable::class, $problem);
		return $problem;
	}
}
