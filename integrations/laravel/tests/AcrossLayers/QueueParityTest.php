<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use App\Events\StockChanged;
use App\Jobs\OverlappingJob;
use App\Jobs\SlowJob;
use App\Jobs\UniqueJob;
use App\Jobs\UniqueUntilProcessingJob;
use App\Listeners\CountOrders;
use Closure;
use DomainException;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Queue\Failed\FileFailedJobProvider;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ParityTestCase;

/** Every caller of a lock in Laravel's queue, bus, event and broadcasting components, with real workers. */
final class QueueParityTest extends ParityTestCase
{
	public function testUniqueJobsAndBroadcasts(): void
	{
		$this->assertBoth([5, 0, 5], fn () => $this->queueSizes(function () {
			dispatch(new UniqueJob('succeeds'));
			dispatch(new UniqueJob('fails', [['throw it']]));
			dispatch(new UniqueUntilProcessingJob('early'));
			event(new StockChanged());
			app(Schedule::class)->job(new UniqueJob('scheduled'))->run($this->app);
		}));
	}

	#[Group('since-12')]
	public function testUniqueListeners(): void
	{
		$this->assertBoth([1, 0, 1], function () {
			Event::listen('ordered', CountOrders::class);
			return $this->queueSizes(fn () => event('ordered'));
		});
	}

	#[Group('since-12')]
	public function testAUniqueJobInATransactionThatIsRolledBack(): void
	{
		$this->assertBoth([0, true], function () {
			DB::beginTransaction();
			dispatch(new UniqueJob('a'))->afterCommit();
			DB::rollBack();
			return [$this->jobsInQueue(), Cache::lock(self::uniqueName(new UniqueJob('a')))->get()];
		});
	}

	public function testAUniqueJobThatIsDelayedForMonths(): void
	{
		$this->assertBoth([1, true], function () {
			dispatch(new UniqueJob('a'))->delay(90 * 86400);
			dispatch(new UniqueJob('a'));
			return [$this->jobsInQueue(), ($this->days(self::uniqueName(new UniqueJob('a'))) ?? INF) > 90];
		});
	}

	public function testAChainWithoutOverlapping(): void
	{
		$this->assertBoth([['a', 2], ['b', 1]], function () {
			Bus::chain([new OverlappingJob('a'), new OverlappingJob('b')])->dispatch();
			Cache::lock('laravel-queue-overlap:' . OverlappingJob::class . ':key')->get(fn () => $this->workOnce());
			$this->workUntilEmpty('--tries=2');
			return collect()->times(4, fn () => $this->hear())->where('what', 'done')
				->map(fn ($said) => [$said['job'], $said['attempt']])->values()->all();
		});
	}

	public function testTheFileOfFailedJobs(): void
	{
		$this->assertBoth([1, true, 0], function () {
			$failed = new FileFailedJobProvider("$_SERVER[TEST_WORK]/$this->id.json", 9, fn () => Cache::store());
			$failed->log('redis', 'default', '{"uuid": "a"}', new DomainException());
			return [$failed->count(), $failed->forget('a'), $failed->count()];
		});
	}

	public function testLocksAfterATimeout(): void
	{
		$this->assertDiffers('a job times out', [false, false], [true, true], function () {
			dispatch(new SlowJob('lock'))->through([(new WithoutOverlapping('a'))->shared()]);
			$this->assertSame(-SIGKILL, $this->worker()->wait());
			return [Cache::lock('slow')->get(), Cache::lock('laravel-queue-overlap:a')->get()];
		});
	}

	#[Group('since-12')]
	#[TestWith(['funnel'])]
	#[TestWith(['memo'])]
	public function testAFunnelAfterATimeout(string $inside): void
	{
		$this->assertDiffers('a job times out', 'full', 'in', function () use ($inside) {
			dispatch(new SlowJob($inside));
			$this->assertSame(-SIGKILL, $this->worker()->wait());
			return self::enter(Cache::store());
		});
	}

	#[Group('since-13')]
	public function testAJobThatSurvivesItsTimeoutKeepsItsLocks(): void
	{
		$this->surviveTimeout = true;
		$this->assertBoth([['full', false, false], ['in', true, true]], function () {
			dispatch(new SlowJob('funnel'))
				->through([(new WithoutOverlapping('a'))->shared(), (new Fenced('b'))->onStore('redislock')]);
			$try = fn () => [
				self::enter(Cache::store()),
				Cache::lock('laravel-queue-overlap:a')->get(),
				Cache::lock('b')->get(),
			];
			$worker = $this->worker('--max-jobs=1');
			$this->assertSame('going on', $this->hear()['what']);
			$during = $try();
			$this->tell('go');
			$this->assertSame(0, $worker->wait(), $worker->output());
			return [$during, $try()];
		});
	}

	/** After dispatching twice, after the work, and after dispatching again. */
	private function queueSizes(Closure $dispatch): array
	{
		$dispatch();
		$dispatch();
		$sizes = [$this->jobsInQueue()];
		$this->workUntilEmpty();
		$sizes[] = $this->jobsInQueue();
		$dispatch();
		return [...$sizes, $this->jobsInQueue()];
	}
}
