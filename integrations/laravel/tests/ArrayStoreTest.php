<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use App\Jobs\FencedJob;
use App\Jobs\ScriptedJob;
use Illuminate\Cache\ArrayLock;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Exceptions;
use LogicException;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisLock\LostException;
use RedisLock\NotAcquiredException;

/** What the tests of an application have, whose cache store is "array". */
final class ArrayStoreTest extends ApplicationTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		config(['cache.default' => 'array', 'queue.default' => 'sync']);
	}

	public function testALockThatATestHasBrokenIsNotBlamedOnItsTtl(): void
	{
		Exceptions::fake();
		dispatch_sync(new ScriptedJob(static fn () => Cache::lock('a')->forceRelease(), [new Fenced('a')]));
		Exceptions::assertReported(static fn (LostException $lost) => str_contains($lost->getMessage(), 'by force'));
	}

	public function testLocks(): void
	{
		[$one, $two] = [Cache::lock('a', 10), Cache::lock('a', 0)];
		$this->assertNull($one->fence());
		$this->assertTrue($one->get());
		$this->assertFalse($two->get());
		$this->assertSame(0.0, $two->remaining());
		$this->assertFalse($two->refresh());
		$this->freezeTime();
		$this->assertTrue($one->refresh(20));
		$this->assertTrue($one->refresh(5), 'it is never shortened');
		$this->travel(19)->seconds();
		$this->assertSame(1.0, $one->remaining());
		$this->travel(1)->seconds();
		$this->assertSame(0.0, $one->remaining());
		$this->assertFalse($one->refresh());
		$this->assertTrue($two->get());
		$this->assertGreaterThan($one->fence(), $two->fence());
		$this->assertSame(86400.0, $two->remaining());
		$this->assertTrue(Cache::restoreLock('a', $two->owner())->release());
		$this->assertSame('done', Cache::lock('a', 10)->get(fn () => 'done'));
	}

	/** A fence of one process alone would protect nothing there. */
	public function testNotOutsideOfTests(): void
	{
		$run = fn () => (new Fenced('a'))->handle(new \stdClass(), fn () => 'ran');
		$this->assertSame('ran', $run());
		$this->useEnvironment('production');
		$this->assertThrows($run, LogicException::class, 'its driver is not "redislock"');
		$this->app->forgetInstance('cache');
		Cache::clearResolvedInstances();
		$this->assertSame(ArrayLock::class, Cache::lock('a', 10)::class);
	}

	public function testTheMiddlewareMeetsTheLocks(): void
	{
		$lock = Cache::lock('account:7', 10);
		$lock->get();
		$job = new class {
			use \Illuminate\Queue\InteractsWithQueue;
			use \RedisLock\Laravel\HasFence;
		};
		$fence = fn (Fenced $fenced) => $fenced->handle($job, function () use ($job): int {
			// As long as the real one, whose lease renews itself.
			$this->travel(1)->hours();
			$this->assertTrue($job->renewFence());
			$this->assertGreaterThan(0.0, $job->fenceRemaining());
			return $job->fence();
		});
		try {
			$fence(new Fenced('account:7'));
			$this->fail('the lock is held');
		} catch (NotAcquiredException) {
		}
		$this->assertGreaterThan($lock->fence(), $fence((new Fenced('account:7'))->atMost(1)));
		$lock->release();
		$this->assertGreaterThan($lock->fence(), $fence(new Fenced('account:7')));
		$this->assertTrue(Cache::lock('account:7', 10)->get());
	}

	/** As in production. Otherwise a job passes its tests, and fails there. */
	public function testPermitsAreNoFenceForTheDatabase(): void
	{
		$job = new FencedJob('a');
		$job->limit = 2;
		$write = fn () => $job->fencedTransaction(fn () => $this->fail('there is no fence'));
		foreach ([fn () => (new Fenced('a'))->atMost(2)->handle($job, $write), fn () => $job->withFence() && $write()] as $wrong) {
			try {
				$wrong();
				$this->fail('there is no fence');
			} catch (LogicException $problem) {
				$this->assertStringContainsString('Add the Fenced middleware without atMost()', $problem->getMessage());
			}
		}
	}

	/** Where the cache is elsewhere. */
	public function testTheStoreOfTheLocks(): void
	{
		config(['cache.default' => 'dead', 'redislock.store' => 'array']);
		$this->assertSame('done', (new Fenced('a'))->handle(new FencedJob('a'), fn () => 'done'));
	}

	public function testWithFence(): void
	{
		$job = new FencedJob('a');
		$first = $job->withFence()->fence();
		$this->assertGreaterThan($first, $job->withFence()->fence('account:7'));
		$this->assertSame(3, $job->withFence(3)->fence());
		$this->assertTrue($job->renewFence(100));
		// In the middleware it has the fence of its lock.
		$this->assertGreaterThan($first, (new Fenced('account:7'))->handle($job, fn () => $job->fence()));

		$job = (new FencedJob('b'))->withFence(1, 'one')->withFence(2, 'two');
		$this->assertSame([1, 2], [$job->fence('one'), $job->fence('two')]);
		$this->expectException(LogicException::class);
		$this->expectExceptionMessage('holds several locks');
		$job->fence();
	}
}
