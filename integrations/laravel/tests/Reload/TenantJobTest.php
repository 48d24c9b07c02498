<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Jobs\PlainJob;
use App\Jobs\ScriptedJob;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Queue\Events\JobAttempted;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Jobs\DatabaseJob;
use Illuminate\Queue\SerializesModels;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;

/**
 * A job with one try carries its tenant as a model, and waits briefly for its lock. Its middleware selects the tenant's
 * schema, which has neither that model nor the tables of the queue.
 */
final class TenantJobTest extends ContendedQueueTestCase
{
	private bool $mustWait = true;

	private int $runs = 0;

	protected function setUp(): void
	{
		parent::setUp();
		DB::statement('CREATE TABLE carried_tenants AS SELECT 1 AS id');
	}

	#[DataProvider('queues')]
	public function testItAndItsChainRunOnce(string $queue): void
	{
		$this->useQueue($queue);
		foreach ([self::lock(), self::lock()->dontRelease(), Fenced::writes('a')->fenceWrites(false)] as $lock) {
			[$this->mustWait, $this->runs] = [true, 0];
			Bus::chain([$this->report($lock), new PlainJob('next')])->dispatch();
			$this->runJobs();
			$this->assertSame([0, 1], [$this->runs, $this->jobsInQueue()]);
			$this->runJobs(3);
			$this->assertSame([1, ['next']], [$this->runs, $this->jobsThatSaid()]);
			$this->assertNothingLeft();
		}
	}

	#[DataProvider('queues')]
	public function testDontReleaseDropsADuplicateButNotTheJobThatHasHadItsLock(string $queue): void
	{
		$this->useQueue($queue);
		dispatch($this->report($lock = self::lock()->dontRelease()));
		$this->runJobs();
		$lock->waitFor(0);
		($other = Cache::client()->lock('a', 600, label: 'Export'))->acquire();
		dispatch($this->report($lock));
		foreach ([2, 3, 4] as $refusals) {
			$this->runJobs(2);
			$this->assertSame([$refusals, 1], [$this->refusals(), $this->jobsInQueue()]);
			$this->travel(600)->seconds();
		}
		$other->release();
		$this->runJobs(2);
		$this->assertSame(1, $this->runs);
		$this->assertNothingLeft();
	}

	public function testBehindALongHolderItIsSnoozedOutsideTheTenant(): void
	{
		$this->useQueue('database');
		$this->mustWait = false;
		($other = Cache::lock('a', 600))->get();
		Bus::chain([$this->report(Fenced::writes('a')->fenceWrites(false)), new PlainJob('next')])->dispatch();
		$this->runJobs();
		$other->release();
		$this->travel(600)->seconds();
		$this->runJobs(3);
		$this->assertSame([1, ['next']], [$this->runs, $this->jobsThatSaid()]);
		$this->assertNothingLeft();
	}

	#[TestWith([JobProcessing::class, true])]
	#[TestWith([JobAttempted::class, false])]
	public function testItIsReleasedOutsideTheTenantIfATestFakesAnotherEvent(string $event, bool $isSnoozed): void
	{
		$this->useQueue('database');
		$this->mustWait = false;
		Event::fake([$event]);
		$reports = $this->collectReports();
		($other = Cache::lock('a', 600))->get();
		dispatch($this->report($isSnoozed ? Fenced::writes('a')->fenceWrites(false) : new Fenced('a')));
		$this->runJobs();
		$this->assertCount(0, $reports);
		$this->assertSame([null], DB::table('jobs')->pluck('reserved_at')->all());
		$this->assertTrue($other->release());
	}

	public function testItDoesNotReturnForItsModelsIfEarlierMiddlewareHasDeletedIt(): void
	{
		$job = $this->report(self::lock());
		array_unshift(ScriptedJob::$scripts[$job->script][1], function ($job, $next) {
			$next($job);
			$job->delete();
		});
		dispatch($job);
		$this->runJobs();
		$this->assertSame([0, 0], [$this->runs, $this->jobsInQueue()]);
	}

	public function testAfterAWaitItStaysSnoozedIfTheLockIsTakenAgain(): void
	{
		$this->useQueue('database');
		$job = $this->report(Fenced::writes('a')->fenceWrites(false)->releaseAfter(600, 600));
		array_unshift(ScriptedJob::$scripts[$job->script][1], function ($job, $next) {
			$next($job);
			$this->assertTrue(Cache::lock('a', 600)->get());
		});
		dispatch($job);
		$this->runJobs();
		$this->assertSame([0, 0], [$this->runs, $this->refusals()]);
		$this->assertGreaterThan(now()->timestamp, DB::table('jobs')->sole()->available_at);
	}

	public function testAJobThatIsNotSnoozedReturnsBehindTheBacklog(): void
	{
		$this->useQueue('database');
		dispatch($this->report(self::lock()));
		dispatch(new PlainJob('backlog'));
		$this->runJobs(2);
		$this->assertSame([0, ['backlog']], [$this->runs, $this->jobsThatSaid()]);
	}

	public function testWithoutInteractsWithQueue(): void
	{
		dispatch(new BareTenantJob(CarriedTenant::find(1), $this->report(self::lock())->script));
		$this->runJobs(2);
		$this->assertSame(1, $this->runs);
		$this->assertNothingLeft();
	}

	public function testWithoutAWorker(): void
	{
		dispatch($this->report(self::lock()));
		event(new JobProcessing('redis', $queued = Queue::pop()));
		$queued->fire();
		$this->runJobs();
		$this->assertSame(1, $this->runs);
		$this->assertNothingLeft();
	}

	public function testOnAnotherKindOfQueueDontReleaseFailsItOutsideTheTenant(): void
	{
		$this->useQueue('database');
		Bus::chain([$this->report(self::lock()->dontRelease()), new PlainJob('next')])->dispatch();
		Queue::failing(fn ($event) => app('queue.failer')->log('', '', $event->job->getRawBody(), $event->exception));
		$row = Queue::pop()->getJobRecord();
		$queued = new class (app(), Queue::connection(), $row, 'database', $this->id) extends DatabaseJob {
		};
		app('queue.worker')->process('database', $queued, new WorkerOptions(maxTries: 3));
		$this->assertSame([0, 0], [$this->runs, $this->jobsInQueue()]);
		$this->assertStringContainsString('was not reloaded', DB::table('failed_jobs')->sole()->exception);
	}

	private static function lock(): Fenced
	{
		return (new Fenced('a'))->waitFor(30)->releaseAfter(600, 600);
	}

	private function report(Fenced $lock): ScriptedJob
	{
		$inTenant = function ($job, $next) {
			DB::statement('SET search_path TO tenant1');
			if ($this->mustWait) {
				$this->mustWait = false;
				$this->holdUntilSomebodyWaits();
			}
			try {
				return $next($job);
			} finally {
				DB::statement("SET search_path TO $this->id");
			}
		};
		return new ScriptedJob(fn () => $this->runs++, [$inTenant, $lock], CarriedTenant::find(1));
	}

	private function holdUntilSomebodyWaits(): void
	{
		$this->phpProcess('-r', <<<'PHP'
			$client = new RedisLock\Client("redis://127.0.0.1:$_SERVER[TEST_REDIS_PORT]", $argv[1]);
			($lock = $client->lock('a', 60))->acquire();
			($redis = new Redis())->connect('127.0.0.1', (int) $_SERVER['TEST_REDIS_PORT']);
			while ($redis->info('clients')['blocked_clients'] < 1) {
				usleep(2000);
			}
			$lock->release();
			PHP, $this->key(''));
		$this->until(fn () => Cache::client()->inspect('a')['held']);
	}
}

final class CarriedTenant extends Model
{
}

final class BareTenantJob implements ShouldQueue
{
	use SerializesModels;

	public function __construct(public CarriedTenant $tenant, public int $script)
	{
	}

	public function middleware(): array
	{
		return ScriptedJob::$scripts[$this->script][1];
	}

	public function handle(): void
	{
		ScriptedJob::$scripts[$this->script][0]();
	}
}
