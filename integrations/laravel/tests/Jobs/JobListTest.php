<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Illuminate\Log\Events\MessageLogged;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Log;
use InvalidArgumentException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Testing\InteractsWithLocks;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;

/** A job whose Fenced middleware has a list of names. */
final class JobListTest extends RunTestCase
{
	use InteractsWithLocks;

	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('sqlite');
	}

	#[TestWith(['a'])]
	#[TestWith(['b'])]
	public function testATestCanLoseEitherLock(string $lost): void
	{
		config(['cache.default' => 'array']);
		$once = static fn () => Fenced::once('id', static fn () => self::add());
		$job = fn () => $this->runSynchronously($once, [Fenced::writes(['a', 'b'])]);
		$this->loseLock($lost, $job);
		$this->assertCounters(0, 0);
		$this->assertSame([true, null], [$job(), $job()]);
		$this->assertCounters(1, 0);
	}

	#[TestWith(['a'])]
	#[TestWith(['b'])]
	public function testACheckpointNoticesTheLossOfEitherLock(string $lost): void
	{
		$work = function () use ($lost): void {
			Cache::lock($lost)->forceRelease();
			Cache::lock($lost, 600)->get();
			$this->until(static fn () => Fenced::checkpoint());
		};
		$locks = (new Fenced(['a', 'b']))->fenceWrites(false)->expireAfter(1);
		$this->assertThrows(fn () => $this->runSynchronously($work, [$locks]), LostException::class, "\"$lost\"");
	}

	/** The job has finished undisturbed, so a log listener's write must not get it rejected. */
	public function testAMissedInterruptionIsLoggedOutsideTheFence(): void
	{
		Log::listen(static function (MessageLogged $event) use (&$isLogged): void {
			if (str_contains($event->message, 'interruptAfter()')) {
				$isLogged = self::add(Counter::find(2)) === 1;
			}
		});
		$work = function (ScriptedJob $job): void {
			self::add();
			$this->overtake();
			Cache::lock('counter:1')->forceRelease();
			Cache::lock('counter:1', 600)->get();
			$job->renewFence();
		};
		// A class of its own, because each process logs the report only once for a class.
		Bus::dispatchNow(new class ($work, [Fenced::writes('counter:1')->interruptAfter(5)]) extends ScriptedJob {
		});
		$this->assertTrue($isLogged);
		$this->assertCounters(11, 1);
	}

	public function testItsModelsAreReloaded(): void
	{
		$rival = function (object $job, callable $next): mixed {
			$this->addTenElsewhere();
			return $next($job);
		};
		$add = static fn (ScriptedJob $job): int => self::add($job->data);
		$this->assertSame(11, $this->runSynchronously($add, [$rival, Fenced::writes(['a', 'b'])], Counter::find(1)));
	}

	public function testAUnitTestGetsEachFence(): void
	{
		$job = new ScriptedJob(static fn ($job) => [$job->fence('a'), $job->fence('b')], [Fenced::writes(['a', 'b'])]);
		$job->withFence(7)->handle();
		$this->assertSame([7, 7], ScriptedJob::$result);
	}

	public function testOnATestsSyncQueueItFollowsTheHolderOfAnyLock(): void
	{
		config(['queue.default' => 'sync']);
		self::fenced(function (): void {
			Bus::dispatch(new ScriptedJob(static fn () => self::add(), [Fenced::writes(['a', 'counter:1'])]));
			$this->assertCounters(0, 0);
		});
		$this->assertCounters(1, 0);
	}

	public function testOnlyAJobThatHasRunKeepsItsLocks(): void
	{
		$locks = [Fenced::writes(['a', 'b'])->waitFor(0)->holdAtLeast(600)->dontRelease()];
		$job = fn () => $this->runSynchronously(static fn () => self::add(), $locks);
		Cache::lock('b', 60)->get($job);
		$this->assertSame([1, null], [$job(), $job()]);
		$this->assertSame([false, false], [Cache::lock('a', 1)->get(), Cache::lock('b', 1)->get()]);
	}

	public function testTwoListsAndASingleLockDoNotWaitForEachOther(): void
	{
		$held = static fn (): array => array_column(RunningLock::all(), 'name');
		$locks = [Fenced::writes(['b', 'a']), Fenced::writes('c'), Fenced::writes(['e', 'd'])];
		$this->assertSame(['a', 'b', 'c', 'd', 'e'], $this->runSynchronously($held, $locks));
	}

	public function testItsListIsWhatMiddlewareReturnedOnce(): void
	{
		$held = static fn (): array => array_column(RunningLock::all(), 'name');
		$job = new class ($held, []) extends ScriptedJob {
			public int $calls = 0;

			public function middleware(): array
			{
				return [Fenced::writes(['a', 'call:' . ++$this->calls])];
			}
		};
		Bus::dispatchNow($job);
		$this->assertSame([1, ['a', 'call:1']], [$job->calls, ScriptedJob::$result]);
	}

	/** Xdebug ends a program at a depth of 512. */
	public function testALongListKeepsTheCallStackShallow(): void
	{
		$depth = static fn (): int => count(debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS));
		$names = array_map(static fn (int $id) => "sku:$id", range(1, 100));
		$this->assertLessThan(400, $this->runSynchronously($depth, [Fenced::writes($names)]));
	}

	public function testAnEmptyListIsRefused(): void
	{
		$this->assertThrows(static fn () => Fenced::writes([]), InvalidArgumentException::class, 'not 0');
	}
}
