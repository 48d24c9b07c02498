<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Requeueing;

use App\Jobs\PlainJob;
use App\Jobs\ScriptedJob;
use App\Jobs\UniqueUntilProcessingJob;
use Cluster;
use Illuminate\Cache\RateLimiting\Limit;
use Illuminate\Database\QueryException;
use Illuminate\Queue\InteractsWithQueue;
use Illuminate\Queue\Middleware\RateLimited;
use Illuminate\Queue\Middleware\SkipIfBatchCancelled;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\RateLimiter;
use Illuminate\Support\Facades\Schema;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock;
use RedisLock\Common\Support\SnoozedFlag;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Queue\JobsTable;
use RedisLock\Laravel\Requeueing\SnoozedJobs;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Tests\Support\HostileTexts;
use WeakReference;

require_once __DIR__ . '/../../../../tests/php/include/cluster.inc';

/** Under Fenced::writes(), a contended job waits in its queue, and the release of the lock wakes it. */
final class SnoozingTest extends ContendedQueueTestCase
{
	protected const USES_MYSQL = true;

	/** A worker for one job. It is killed once that event is over and so many commands have gone to its queue. */
	private const KILLED_WORKER = <<<'PHP'
		[$event, $left, $isArmed] = [$argv[2], (int) $argv[3], false];
		$step = function () use (&$left, &$isArmed) {
			if ($isArmed && $left-- === 0) {
				posix_kill(getmypid(), SIGKILL);
			}
		};
		Event::listen($event, function () use (&$isArmed, $step) {
			$isArmed = true;
			$step();
		});
		app('redis')->enableEvents();
		app('redis')->connection('queue')->listen($step);
		DB::listen($step);
		Artisan::call('queue:work', ['--once' => true]);
		PHP;

	#[DataProvider('queues')]
	public function testSixtyJobsWithOneTry($queue): void
	{
		$this->useQueue($queue);
		dispatch(self::job('holder', [['await go']]));
		array_map(fn () => $this->worker(), range(1, 3));
		$this->assertHeard('begun', 'holder');
		foreach (range(1, 60) as $id) {
			dispatch(self::job("$id"));
		}
		dispatch(new PlainJob('unrelated'));
		$this->assertHeard('begun', 'unrelated');
		$this->assertHeard('done', 'unrelated');
		$this->until(fn () => $this->refusals() === 60);
		$this->tell('go');
		$this->assertHeard('done', 'holder');
		$done = array_map(fn () => $this->assertHeard('done', $this->hear()['job'], 1)['job'], range(1, 60));
		$this->assertEqualsCanonicalizing(range(1, 60), $done);
		$this->until(fn () => $this->jobsInQueue() === 0);
		$this->assertNothingSaid();
		$this->assertNothingLeft();
	}

	#[TestWith(['redis', 'phpredis', 'one server'])]
	#[TestWith(['redis', 'predis', 'one server'])]
	#[TestWith(['redis', 'phpredis', 'cluster'])]
	#[TestWith(['redis', 'predis', 'cluster'])]
	#[TestWith(['redis', 'phpredis', 'quorum'])]
	#[TestWith(['database', 'phpredis', 'one server'])]
	#[TestWith(['database', 'phpredis', 'quorum'])]
	public function testSnoozedJobsReturnInOrderBeforeTheBacklog($queue, $client, $deployment): void
	{
		$this->useClient($client);
		$this->useQueue($queue);
		$servers = match ($deployment) {
			'cluster' => $this->useCluster(),
			'quorum' => $this->useQuorum(),
			default => null,
		};
		$name = config("queue.connections.$queue.queue");
		$lock = $this->hold(seconds: 100, queue: $name);
		array_map(fn ($id) => dispatch(self::job($id)), ['1', '2', '3']);
		$this->runJobs(3, $name);
		// They return by themselves, in any order, and keep their places.
		$this->travel(600)->seconds();
		$this->skipFullWaits($name);
		$this->runJobs(3, $name);
		$this->assertSame(6, $this->refusals());
		$lock->release();

		dispatch(self::job('holder', [['throw x']]));
		array_map(fn () => dispatch(new PlainJob('backlog')), range(1, 25));
		$this->runJobs(29, $name);
		$this->assertSame(['1', '2', '3', ...array_fill(0, 25, 'backlog')], $this->jobsThatSaid());
		$this->assertSame(0, $this->jobsInQueue());
		foreach ($servers instanceof Cluster ? $servers->nodes : [] as $node) {
			$this->assertSame([], $node->connect()->must('KEYS', '*parked*'));
		}
		$this->assertSame([], $this->redis(2)->keys("*$this->id*parked*"));
	}

	#[DataProvider('queues')]
	public function testTheHolderEndsJustBeforeTheJobIsSnoozed($queue): void
	{
		$this->useQueue($queue);
		$lock = $this->hold();
		app('log')->listen(fn () => $lock->release());
		dispatch(self::job('1'));
		$this->runJobs(2);
		$this->assertSame([1, ['1']], [$this->refusals(), $this->jobsThatSaid()]);
		$this->assertNothingLeft();
	}

	#[TestWith(['redis', 'JobProcessing'], 'redis, parking')]
	#[TestWith(['redis', 'JobProcessed'], 'redis, waking')]
	#[TestWith(['database', 'JobProcessing'], 'database, parking')]
	#[TestWith(['database', 'JobProcessed'], 'database, waking')]
	#[TestWith(['redis', 'JobProcessing', true], 'redis, parking behind a request')]
	#[TestWith(['database', 'JobProcessing', true], 'database, parking behind a request')]
	public function testAWorkerIsKilledAtEachStep($queue, $event, $isRequest = false): void
	{
		$this->useQueue($queue);
		[$steps, $hasWaited] = [0, false];
		do {
			$this->travelBack();
			$lock = $isRequest ? tap(Cache::lock('a', 600))->get() : $this->hold();
			if ($hasWaited) {
				$this->skipFullWaits($this->id);
			}
			// As in Laravel, the kill may cost a try.
			dispatch(tap(self::job('parked'), fn ($job) => $job->tries = $event === 'JobProcessing' ? 2 : 1));
			if ($event === 'JobProcessed') {
				$this->runJobs();
				$lock->release();
				dispatch(self::job('holder'));
			}
			$arguments = [self::KILLED_WORKER, "Illuminate\\Queue\\Events\\$event", (string) $steps++];
			$status = ($worker = $this->phpProcess('-r', Process::EVALUATE, ...$arguments))->wait();
			$this->assertContains($status, [0, -SIGKILL], $worker->output());
			$this->assertSame(1, $this->jobsInQueue(), "step $steps");
			$lock->release();
			$this->travel(700)->seconds();
			$this->runJobs(2);
			$this->assertSame($event === 'JobProcessed' ? ['holder', 'parked'] : ['parked'], $this->jobsThatSaid());
			// A wait that times out leaves its helper lock to expire.
			foreach ($this->redis()->keys($this->key('redislock:waiter:*')) as $key) {
				$this->assertNotSame(-1, $this->redis()->pttl($key));
				$this->redis()->del($key);
				$hasWaited = true;
			}
			$this->assertNothingLeft();
		} while ($status !== 0);
		$this->assertSame($isRequest, $hasWaited);
		// A row whose lock is still held is snoozed with one UPDATE, and no search follows.
		$this->assertGreaterThan($queue === 'database' && $event === 'JobProcessing' ? 2 : 3, $steps);
	}

	#[DataProvider('queues')]
	public function testAClearedJobIsNotWoken($queue): void
	{
		$this->useQueue($queue);
		$this->snooze(self::job('cleared'));
		Artisan::call('queue:clear', ['--force' => true]);
		foreach ($this->redis(2)->keys("*$this->id*parked*") as $key) {
			$this->assertContains($this->redis(2)->ttl($key), range(1, 601));
		}
		dispatch(self::job('holder'));
		$this->runJobs(2);
		$this->assertSame(['holder'], $this->jobsThatSaid());
		$this->assertNothingLeft();
	}

	#[DataProvider('queues')]
	public function testAReleaseWakesOnlyJobsOfItsLockTenantAndQueue($queue): void
	{
		$this->useQueue($queue);
		$this->snooze(self::job('other queue')->onQueue("$this->id-low"));
		$this->snooze(self::job('other lock', lock: 'b'), 'b');
		$this->store()->setPrefix("$this->id:tenant:");
		$this->snooze(self::job('other tenant'));
		$this->store()->setPrefix("$this->id:");
		$this->snooze(self::job('woken'));
		dispatch(self::job('holder'));
		$this->runJobs(5, "$this->id,$this->id-low");
		$this->assertSame(['holder', 'woken'], $this->jobsThatSaid());

		// This holder leaves its tenant before it ends.
		$this->store()->setPrefix("$this->id:tenant:");
		$leave = fn () => $this->store()->setPrefix("$this->id:");
		dispatch(new ScriptedJob($leave, [Fenced::writes('a')->releaseAfter(600, 600)]));
		$this->runJobs(3);
		$this->assertSame(['other tenant'], $this->jobsThatSaid());
		$this->travel(600)->seconds();
		$this->runJobs(3, "$this->id,$this->id-low");
		$this->assertSame(['other lock', 'other queue'], $this->jobsThatSaid());
		$this->assertNothingLeft();
	}

	#[DataProvider('queues')]
	public function testAReleaseDoesNotEndTheOwnDelayOfAJobThatWasSnoozed($queue): void
	{
		$this->useQueue($queue);
		$this->snooze(tap(self::job('1', [['release 500']]), fn ($job) => $job->tries = 5));
		array_map(fn () => dispatch(self::job('holder')), [1, 2]);
		$this->runJobs(5);
		$this->assertSame(['holder', '1', 'holder'], $this->jobsThatSaid());
		$this->assertSame(1, $this->jobsInQueue());
	}

	#[DataProvider('queues')]
	public function testAChainABatchAndAJobThatIsUniqueUntilProcessing($queue): void
	{
		$this->useQueue($queue);
		$lock = $this->hold();
		$fenced = Fenced::writes('a')->releaseAfter(600, 600);
		Bus::chain([self::job('first'), self::job('second')])->dispatch();
		$batch = Bus::batch([new ScriptedJob(fn () => null, [new SkipIfBatchCancelled(), $fenced])])->dispatch();
		dispatch($unique = (new UniqueUntilProcessingJob('unique'))->through([$fenced]));
		$this->runJobs(4);
		$this->assertSame([3, [], 1], [$this->refusals(), $this->jobsThatSaid(), $batch->fresh()->pendingJobs]);

		$lock->release();
		dispatch(self::job('holder'));
		$this->runJobs(6);
		$this->assertSame(['holder', 'first', 'unique', 'second'], $this->jobsThatSaid());
		$this->assertSame([0, 0], [$batch->fresh()->pendingJobs, $batch->fresh()->failedJobs]);
		$this->assertFree(self::uniqueName($unique));
		$this->assertNothingLeft();
	}

	#[DataProvider('queues')]
	public function testAJobWithTwoLocks($queue): void
	{
		$this->useQueue($queue);
		$locks = array_map(fn ($name) => Fenced::writes($name)->releaseAfter(600, 600), ['b', 'a']);
		$this->snooze((new PlainJob('both'))->through($locks));
		$this->assertFree('b');
		dispatch(self::job('holder'));
		$this->runJobs(2);
		$this->assertSame(['holder', 'both'], $this->jobsThatSaid());
		$this->assertNothingLeft();
	}

	#[DataProvider('queues')]
	public function testContentionCountsNeitherAsATryNorAsAnException($queue): void
	{
		$this->useQueue($queue);
		Queue::createPayloadUsing(fn () => ['maxExceptions' => 2]);
		$this->snooze(tap(self::job('1', [['throw x']]), fn ($job) => $job->tries = 3));
		$this->travel(600)->seconds();
		Artisan::call('queue:work', ['--stop-when-empty' => true, '--sleep' => 0, '--memory' => 1024]);
		$this->assertHeard('begun', '1', 1);
		$this->assertHeard('begun', '1', 2);
		$this->assertNothingSaid();
		$this->assertStringStartsWith('RuntimeException: x', DB::table('failed_jobs')->sole()->exception);
	}

	#[TestWith(['a rate limiter'])]
	#[TestWith(['a close retryUntil()'])]
	#[TestWith(['waitFor()'])]
	#[TestWith(['dontRelease()'])]
	#[TestWith(['holdAtLeast()'])]
	#[TestWith(['a payload of 1.3.0'])]
	public function testAJobStillWaitsWith($case): void
	{
		RateLimiter::for('once', fn () => Limit::perHour(1));
		Queue::createPayloadUsing(fn () => $case === 'a close retryUntil()' ? ['retryUntil' => time() + 50] : []);
		$payload = 'O:24:"RedisLock\Laravel\Fenced":9:{s:30:"~name";s:1:"a";s:31:"~store";N;s:31:"~lease";N;'
			. 's:30:"~wait";d:2;s:31:"~limit";N;s:38:"~releaseAfter";N;s:31:"~grace";d:INF;s:37:"~fenceWrites";a:0:{}'
			. 's:33:"~release";b:1;}';
		$middleware = match ($case) {
			'a rate limiter' => [(new RateLimited('once'))->dontRelease(), Fenced::writes('a')],
			'a close retryUntil()' => [Fenced::writes('a')],
			'waitFor()' => [Fenced::writes('a')->waitFor(2)],
			'dontRelease()' => [Fenced::writes('a')->dontRelease()],
			'holdAtLeast()' => [Fenced::writes('a')->holdAtLeast(1)],
			'a payload of 1.3.0' => [unserialize(str_replace('~', "\0" . Fenced::class . "\0", $payload))],
		};
		dispatch((new PlainJob('1'))->through($middleware));
		$this->assertTrue($this->waitsFor($this->hold()));
		$this->assertSame([0, ['1']], [$this->refusals(), $this->jobsThatSaid()]);
	}

	#[TestWith(['no other middleware'])]
	#[TestWith(['harmless middleware'])]
	#[TestWith(['a distant retryUntil()'])]
	public function testAJobDoesNotWaitWith($case): void
	{
		Queue::createPayloadUsing(fn () => $case === 'a distant retryUntil()' ? ['retryUntil' => time() + 500] : []);
		$before = $case === 'harmless middleware' ? [new SkipIfBatchCancelled(), Fenced::writes('b')] : [];
		dispatch((new PlainJob('1'))->through([...$before, Fenced::writes('a')]));
		$this->assertFalse($this->waitsFor($this->hold()));
		$this->assertSame([1, []], [$this->refusals(), $this->jobsThatSaid()]);
	}

	public function testWorkersOfTheLastReleaseKnowEachPropertyAndWaitAsBefore(): void
	{
		$old = (array) (new Fenced('a'))->fenceWrites()->waitFor(2)->interruptAfter(INF);
		$this->assertEqualsWithDelta($old, (array) unserialize(serialize(Fenced::writes('a'))), 0.001);
	}

	#[TestWith([true], 'writes()->waitFor()')]
	#[TestWith([false], 'new Fenced()')]
	public function testOtherSettingsUseNoTriesEither($isWrites): void
	{
		$this->snooze((new PlainJob('1'))->through([$isWrites ? Fenced::writes('a')->waitFor(0) : new Fenced('a')]));
		$this->travel(1)->seconds();
		Artisan::call('queue:work', ['--once' => true]);
		$this->assertHeard('begun', '1', 1);
		$this->assertSame([0, 0], [$this->jobsInQueue(), DB::table('failed_jobs')->count()]);
	}

	#[DataProvider('queues')]
	public function testRetryUntilStillApplies($queue): void
	{
		$this->useQueue($queue);
		Queue::createPayloadUsing(fn () => ['retryUntil' => time() + 1000]);
		$this->snooze(self::job('late'));
		$this->travel(1100)->seconds();
		Artisan::call('queue:work', ['--once' => true]);
		$this->assertSame([[], 1], [$this->jobsThatSaid(), DB::table('failed_jobs')->count()]);
	}

	public function testOnlyTheFirstJobOfABurstWaitsAMoment(): void
	{
		$this->assertSame(1, $this->waitsOf(fn () => array_map(fn ($id) => $this->snooze(self::job($id)), ['1', '2'])));
		dispatch(self::job('holder'));
		$this->runJobs(3);
		$this->assertSame(1, $this->waitsOf(fn () => $this->snooze(self::job('3'))));
		$this->assertSame(1, $this->waitsOf(fn () => $this->snooze(self::job('4', lock: 'b'), 'b')), 'another lock');
	}

	public function testASnoozedJobKeepsItsRowOnEachDatabase(): void
	{
		$this->useQueue('database');
		foreach (['mysql', 'pgsql', 'sqlite'] as $connection) {
			$this->useJobsTableOn($connection);
			array_map(fn ($id) => $this->snooze(self::job($id)), ['1', '2']);
			$this->assertSame([1, 2], DB::connection($connection)->table($this->id)->orderBy('id')->pluck('id')->all());
			// They are also woken if Redis has lost their flag.
			$this->assertSame(1, $this->redis()->del($this->redis()->keys($this->key('redislock:parked:*'))));
			dispatch(self::job('holder'));
			dispatch(new PlainJob('backlog'));
			$this->runJobs(4);
			$this->assertSame(['holder', '1', '2', 'backlog'], $this->jobsThatSaid());

			// Behind a lasting backlog, a lock would run only one job for each pass through the queue.
			dispatch(new ScriptedJob(fn () => $this->runJobs(), [Fenced::writes('a')->releaseAfter(600, 600)]));
			dispatch(self::job('3'));
			array_map(fn () => dispatch(new PlainJob('backlog')), range(1, 21));
			$this->runJobs(23);
			$this->assertSame(['3', ...array_fill(0, 21, 'backlog')], $this->jobsThatSaid());

			// The first job returns in vain and postpones the others, which are still woken in order.
			$lock = $this->holdBeyondTheDelayOf($ids = str_split('abcdefgh'));
			dispatch(new PlainJob('backlog'));
			$this->runJobs(2);
			$this->assertSame(['backlog'], $this->jobsThatSaid());
			$lock->release();
			dispatch(self::job('holder'));
			$this->runJobs(9);
			$this->assertSame(['holder', ...$ids], $this->jobsThatSaid());
			Schema::connection($connection)->drop($this->id);
		}
	}

	#[TestWith(['retryUntil()'])]
	#[TestWith(['requeueFor()'])]
	#[TestWith(['a shorter delay'])]
	#[TestWith(['another lock'])]
	#[TestWith(['a backoff'])]
	public function testOthersDoNotPostponeAJobWith($case): void
	{
		$this->useQueue('database');
		$this->holdBeyondTheDelayOf(str_split('abcdefgh'));
		$this->travelBack();
		$this->hold('b');
		$job = self::job('other', lock: $case === 'another lock' ? 'b' : 'a');
		match ($case) {
			'retryUntil()' => Queue::createPayloadUsing(fn () => ['retryUntil' => time() + 9000]),
			'requeueFor()' => $job->middleware[0]->requeueFor(9000),
			'a shorter delay' => $job->middleware[0]->releaseAfter(300, 300),
			default => null,
		};
		dispatch($job);
		$this->runJobs();
		if ($case === 'a backoff') {
			DB::table('jobs')->where('id', 9)->increment('attempts');
		}
		$this->travel(601)->seconds();
		$this->runJobs();
		$this->assertSame([9], DB::table('jobs')->where('available_at', '<=', now()->timestamp)->pluck('id')->all());
	}

	#[TestWith(['is parked for the first time'])]
	#[TestWith(['has a deadline'])]
	#[TestWith(['has had its lock'])]
	public function testOthersAreNotPostponedByAJobThat($case): void
	{
		$this->useQueue('database');
		$job = self::job('first');
		if ($case === 'has a deadline') {
			$job->middleware[0]->requeueFor(9000);
		}
		if ($case === 'is parked for the first time') {
			dispatch($job->delay(600));
		} else {
			$this->snooze($job);
		}
		if ($case === 'has had its lock') {
			$payload = json_decode(DB::table('jobs')->sole()->payload, true) + ['redislock_had_lock' => true];
			DB::table('jobs')->update(['payload' => json_encode($payload)]);
		}
		// It must not be due before the others are snoozed.
		DB::table('jobs')->update(['available_at' => now()->timestamp + 600]);
		$this->holdBeyondTheDelayOf(str_split('abcdefgh'));
		$this->skipFullWaits($this->id);
		$this->runJobs();
		$due = DB::table('jobs')->where('available_at', '<=', now()->timestamp)->orderBy('id')->pluck('id');
		$this->assertSame(range(2, 9), $due->all());
	}

	public function testAJobThatIsReservedMeanwhileIsNotPostponed(): void
	{
		$this->useQueue('database');
		$this->holdBeyondTheDelayOf(str_split('abcdefgh'));
		$this->skipFullWaits($this->id);
		DB::beforeExecuting(function ($sql) {
			if (str_contains($sql, '+ (id - ')) {
				DB::table('jobs')->where('id', 8)->update(['reserved_at' => now()->timestamp]);
			}
		});
		$this->runJobs();
		$this->assertSame([8], DB::table('jobs')->where('available_at', '<=', now()->timestamp)->pluck('id')->all());
	}

	public function testALaggingReadReplicaDoesNotHideASnoozedJob(): void
	{
		$this->useQueue('database');
		$this->snooze(self::job('1'));
		dispatch(self::job('holder'));
		DB::setReadPdo(fn () => $this->fail('it reads from the replica'));
		$this->runJobs(2);
		DB::setReadPdo(null);
		$this->assertSame(['holder', '1'], $this->jobsThatSaid());
	}

	/** After a lock wait timeout, for example, a second attempt without the index would lock the whole table. */
	public function testAnUpdateThatFailsOnMysqlIsNotRepeated(): void
	{
		$updates = 0;
		DB::connection('mysql')->beforeExecuting(function () use (&$updates) {
			$updates++;
		});
		$update = fn () => JobsTable::updateByPrimaryKey(DB::connection('mysql')->table('missing'), ['attempts' => 1]);
		$this->assertThrows($update, QueryException::class);
		$this->assertSame(1, $updates);
	}

	#[TestWith(['an open transaction has dispatched a job'])]
	#[TestWith(['the table has no primary key'])]
	public function testJobsArePostponedOnMysqlAlthough($case): void
	{
		$this->useQueue('database');
		$this->useJobsTableOn('mysql');
		$this->holdBeyondTheDelayOf(array_map(strval(...), range(1, 50)));
		$this->skipFullWaits($this->id);
		config(['database.connections.request' => config('database.connections.mysql')]);
		[$db, $request] = [DB::connection('mysql'), DB::connection('request')];
		$db->statement('SET innodb_lock_wait_timeout = 1');
		$db->select("ANALYZE TABLE $this->id");
		if ($case === 'the table has no primary key') {
			$db->statement("ALTER TABLE $this->id ADD UNIQUE (id), DROP PRIMARY KEY");
		} else {
			$request->beginTransaction();
			$request->table($this->id)->insert(['queue' => $this->id, 'payload' => '', 'attempts' => 0]);
		}
		$reports = $this->collectReports();
		$this->runJobs();
		$request->rollBack();
		$due = $db->table($this->id)->where('available_at', '<=', now()->timestamp)->count();
		Schema::connection('mysql')->drop($this->id);
		$this->assertSame([0, 0], [count($reports), $due]);
	}

	public function testPostponedJobsReturnByThemselvesOneAfterAnother(): void
	{
		$this->useQueue('database');
		$this->freezeTime();
		$this->hold();
		Queue::bulk(array_map(fn ($id) => (new PlainJob("$id"))->through([Fenced::writes('a')]), range(1, 8)));
		$this->runJobs(8);
		$this->travel(2)->seconds();
		$this->runJobs();
		$times = DB::table('jobs')->orderBy('id')->pluck('available_at');
		// After a short hold, none is away for long: a request can take the lock, and wakes nobody.
		$this->assertSame([0, 0, 1, 2, 0, 1, 2, 0], $times->map(fn ($time) => $time - $times[0])->all());
	}

	public function testTheDelayDoublesAlthoughNoTryIsUsed(): void
	{
		$this->useQueue('database');
		$this->freezeTime();
		Cache::lock('a', 600)->get();
		dispatch((new PlainJob('1'))->through([(new Fenced('a'))->releaseAfter(10, 80)->requeueFor(9000)]));
		foreach ([10, 20, 40, 80, 80, 80] as $most) {
			$this->runJobs();
			$this->assertContains(DB::table('jobs')->sole()->available_at - now()->timestamp, range($most / 2, $most));
			$this->travel($most)->seconds();
		}
	}

	/**
	 * On a database queue, hundreds of waiting jobs can hold up the newer ones. They do not if they all wait for one
	 * lock, and have neither retryUntil() nor a requeueFor() of less than a day.
	 */
	#[TestWith(['retryUntil()'])]
	#[TestWith(['requeueFor()'])]
	public function testAJobWithADeadlineStaysAheadOfABacklog($case): void
	{
		$this->useQueue('database');
		$job = self::job('parked');
		match ($case) {
			'retryUntil()' => Queue::createPayloadUsing(fn () => ['retryUntil' => time() + 1000]),
			'requeueFor()' => $job->middleware[0]->requeueFor(1000),
		};
		dispatch(new ScriptedJob(fn () => $this->runJobs(), [Fenced::writes('a')->releaseAfter(600, 600)]));
		dispatch($job);
		dispatch(new PlainJob('backlog'));
		$this->runJobs(3);
		$this->assertSame([1, ['parked', 'backlog']], [$this->refusals(), $this->jobsThatSaid()]);
		$this->assertNothingLeft();
	}

	public function testRequeueForCallsAJobThatOverridesRelease(): void
	{
		dispatch(new PlainJob('1'));
		$job = new class {
			use InteractsWithQueue;

			public array $delays = [];

			public function release($delay = 0): void
			{
				$this->delays[] = $delay;
			}
		};
		$this->hold();
		$fenced = (new Fenced('a'))->releaseAfter(1, 1)->requeueFor(9000);
		$fenced->handle($job->setJob(Queue::pop()), fn () => $this->fail('it runs'));
		$this->assertSame([1], $job->delays);
	}

	public function testAJobThatRunsWithoutAWorkerIsSnoozedToo(): void
	{
		$this->useQueue('database');
		$this->hold();
		dispatch(self::job('1'));
		$this->assertTrue(tap(Queue::pop())->fire()->isReleased());
		$this->assertSame([1, 1], [$this->refusals(), $this->jobsInQueue()]);
	}

	public function testALateWorkerLeavesAnothersReservationOfAKeptRowAlone(): void
	{
		$this->useQueue('database');
		Queue::before(fn () => DB::table('jobs')->increment('reserved_at', 90));
		$this->snooze(self::job('1'));
		$this->assertNotNull(DB::table('jobs')->sole()->reserved_at);
	}

	public function testTheTextOfOtherJobsDoesNotHideASnoozedJob(): void
	{
		$this->useQueue('database');
		$text = hash('xxh128', $this->key('a')) . ':1';
		array_map(fn () => dispatch(new PlainJob($text, [[]]))->delay(500), range(1, 20));
		$this->snooze(self::job('woken'));
		dispatch(self::job('holder'));
		$this->runJobs(2);
		$this->assertSame(['holder', 'woken'], $this->jobsThatSaid());
	}

	#[DataProvider('queues')]
	public function testAHostileTextInAJobOrItsLockNameDoesNotAffectSnoozing(string $queue): void
	{
		$this->useQueue($queue);
		// Laravel refuses invalid UTF-8 at the dispatch, and LongNamesTest has the names that a lock refuses.
		$isAllowed = static fn (string $text): bool => mb_check_encoding($text) && !str_contains($text, '}:redislock:');
		foreach (array_filter(HostileTexts::upTo(1000), $isAllowed) as $name => $text) {
			$this->snooze(self::job($text, lock: "a:$text"), "a:$text");
			dispatch(self::job('next', lock: "a:$text"));
			$this->runJobs(2);
			$this->assertSame(['next', $text], $this->jobsThatSaid(), "$name, in a parked job");
		}
		$this->assertNothingLeft();
	}

	public function testARowThatVersion14HasSnoozedIsWoken(): void
	{
		$this->useQueue('database');
		dispatch(self::job('1')->delay(600));
		$row = DB::table('jobs')->sole();
		$field = ['redislock_parked' => hash('xxh128', $this->key('a')) . ":$row->id"];
		DB::table('jobs')->update(['payload' => json_encode(json_decode($row->payload, true) + $field)]);
		dispatch(self::job('holder'));
		$this->runJobs(2);
		$this->assertSame(['holder', '1'], $this->jobsThatSaid());
	}

	#[DataProvider('queues')]
	public function testAJobThatItsSecondLockRequeuesDoesNotWakeItself($queue): void
	{
		$this->useQueue($queue);
		$job = self::job('both');
		$job->middleware[] = (new Fenced('b'))->releaseAfter(600, 600)->requeueFor(9000);
		$this->snooze($job);
		$this->hold('b');
		$this->travel(600)->seconds();
		$this->runJobs(3);
		$this->assertSame([2, 1], [$this->refusals(), $this->jobsInQueue()]);
	}

	#[DataProvider('queues')]
	public function testTwoWorkersWakeAtOnce($queue): void
	{
		$this->useQueue($queue);
		$this->snooze(self::job('1'));
		dispatch(new PlainJob('waker'));
		$tag = hash('xxh128', $this->key('a'));
		$waker = tap(Queue::pop())->delete();
		$flag = new SnoozedFlag(Cache::client(), $tag);
		$wake = fn ($isFree) => SnoozedJobs::wakeOneOfEach([new SnoozedJobs($waker, $tag, 600, $flag, $isFree)], false);
		$wake(function () use ($wake) {
			$wake(fn () => true);
			return true;
		});
		$this->runJobs(2);
		$this->assertSame(['1'], $this->jobsThatSaid());
		$this->assertNothingLeft();
	}

	public function testAWakeUpNotifiesAWorkerThatBlocks(): void
	{
		$this->snooze(self::job('1'));
		dispatch(self::job('holder'));
		$this->runJobs();
		$this->assertCount(1, $this->redis(2)->keys("*$this->id:notify"));
	}

	public function testAnOverdueJobWaitsAmongOtherCallers(): void
	{
		$this->snooze(self::job('overdue'));
		$this->travel(600)->seconds();
		$this->assertTrue($this->waitsFor($this->hold()));
		$this->assertSame(['overdue'], $this->jobsThatSaid());
		$this->assertNothingLeft();
	}

	public function testOverdueJobsDoNotKeepWaitingForALongHolder(): void
	{
		array_map(fn ($id) => $this->snooze(self::job($id)), ['1', '2', '3']);
		$this->travel(600)->seconds();
		($lock = Cache::client()->lock('a', 600, label: 'Export'))->acquire();
		$since = Cache::client()->inspect('a', details: true)['details']['since'];
		$this->until(fn () => time() - (int) $since > 2);
		$this->assertSame(0, $this->waitsOf(fn () => $this->runJobs()));
		$lock->release();

		// This holder does not show its age.
		Cache::lock('a', 600)->get();
		$this->assertSame(1, $this->waitsOf(fn () => $this->runJobs()));
		$this->assertSame(0, $this->waitsOf(fn () => $this->runJobs()));
		$this->assertSame(6, $this->refusals());
	}

	public function testAJobThatRunsWithoutAWorkerIsNotKeptInMemory(): void
	{
		array_map(fn ($id) => dispatch(self::job($id)), ['1', '2']);
		$first = WeakReference::create(tap(Queue::pop())->fire());
		Queue::pop()->fire();
		gc_collect_cycles();
		$this->assertNull($first->get());
	}

	/** As the guide "Replacing WithoutOverlapping" says. */
	public function testAFencedJobWithTheOldLockKeyDoesNotOverlapAWithoutOverlappingJob(): void
	{
		$old = new ScriptedJob(fn () => $this->runJobs(), [new WithoutOverlapping(7)]);
		$name = (new WithoutOverlapping(7))->getLockKey($old);
		$this->assertSame('laravel-queue-overlap:' . ScriptedJob::class . ':7', $name);
		$fenced = Fenced::writes($name)->waitFor(0)->dontRelease();
		dispatch($old);
		dispatch(new ScriptedJob(fn () => null, [$fenced]));
		$this->runJobs();
		$this->assertSame(1, $this->refusals());
		$this->assertNothingLeft();
	}

	/** With the label of a job of that queue, so that others are snoozed at once. Its release wakes nobody. */
	private function hold($name = 'a', $seconds = 600, $queue = null): RedisLock
	{
		$label = 'Holder [wakes ' . hash('xxh32', "$this->queue " . ($queue ?? $this->id)) . ']';
		$this->assertNotNull(($lock = Cache::client()->lock($name, $seconds, false, label: $label))->acquire());
		return $lock;
	}

	/** Acts as another worker of the queue with that name, which is already waiting for the lock. */
	private function skipFullWaits(string $name): void
	{
		Cache::client()->lock('redislock:waiter:' . hash('xxh128', $this->key('a')) . ":$name", 100, false)->acquire();
	}

	private function holdBeyondTheDelayOf(array $ids): RedisLock
	{
		$lock = $this->hold();
		array_map(fn ($id) => dispatch(self::job($id)), $ids);
		$this->runJobs(count($ids));
		$this->travel(600)->seconds();
		return $lock;
	}

	/** Runs the job while its lock is held. */
	private function snooze($job, $name = 'a'): void
	{
		$before = $this->refusals();
		$lock = $this->hold($name, queue: $job->queue);
		dispatch($job);
		$this->runJobs(1, $job->queue);
		$lock->release();
		$this->assertSame($before + 1, $this->refusals());
	}

	/** How many waits for a lock end in vain meanwhile. */
	private function waitsOf($work): int
	{
		$before = RedisLock::stats()['timed_out'];
		$work();
		return RedisLock::stats()['timed_out'] - $before;
	}

	private function useJobsTableOn(string $connection): void
	{
		config(['queue.connections.database.connection' => $connection]);
		config(['queue.connections.database.table' => $this->id]);
		app()->forgetInstance('queue');
		app()->forgetInstance('queue.worker');
		Queue::clearResolvedInstances();
		Schema::connection($connection)->create($this->id, function ($table) {
			$table->id();
			$table->string('queue')->index();
			$table->longText('payload');
			$table->unsignedTinyInteger('attempts');
			foreach (['reserved_at', 'available_at', 'created_at'] as $column) {
				$table->unsignedInteger($column)->nullable();
			}
		});
	}

	/** For the locks and for the queue. */
	private function useCluster(): Cluster
	{
		$cluster = new Cluster();
		$nodes = array_map(fn ($node) => ['host' => '127.0.0.1', 'port' => $node->port], $cluster->nodes);
		config([
			'database.redis.clusters' => ['far' => $nodes, 'options' => ['cluster' => 'redis']],
			'cache.stores.redislock.lock_connection' => 'far',
			'queue.connections.redis.connection' => 'far',
			'queue.connections.redis.queue' => "{{$this->id}}",
		]);
		app()->forgetInstance('redis');
		app('cache')->forgetDriver('redislock');
		return $cluster;
	}
}
