<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Running;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use DomainException;
use Fiber;
use Illuminate\Container\Container;
use Illuminate\Support\Facades\Cache;
use LogicException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\NotAcquiredException;
use ReflectionProperty;

/** The stack of running locks has each lock for as long as its work runs, and no longer. */
final class RunningLocksTest extends RunTestCase
{
	#[TestWith([1, 2])]
	#[TestWith([2, 1])]
	public function testALockStaysCheckedAfterThatOfAnotherFiberHasEnded(int $first, int $last): void
	{
		$this->useDatabase('sqlite');
		$old = Counter::find(1);
		$this->addTenElsewhere();
		$fibers = [];
		foreach ([1, 2] as $counter) {
			$fibers[$counter] = new Fiber(self::fenced(...));
			$fibers[$counter]->start(static fn () => Fiber::suspend()(), $counter);
		}

		$fibers[$first]->resume(static fn () => null);
		$this->assertSame(["counter:$last"], self::names());
		$save = static fn () => $fibers[$last]->resume(static fn () => self::add($old));
		$this->assertThrows($save, LogicException::class, 'its column "n" has changed');
		$this->assertSame([], self::names());
		$this->assertCounters(10, 0);
	}

	public function testWorkThatFailsOrGetsNoLockLeavesNothingBehind(): void
	{
		$this->useDatabase('sqlite');
		$nested = static fn () => self::fenced(static fn () => throw new DomainException(), 2);
		$this->assertThrows(static fn () => self::fenced($nested), DomainException::class);
		$this->assertSame([], self::names());

		$this->assertTrue(Cache::lock('counter:1', 60)->get());
		$refused = static fn () => Fenced::writes('counter:1')->waitFor(0)->run(static fn () => null);
		$this->assertThrows($refused, NotAcquiredException::class);
		$this->assertSame([], self::names());
	}

	public function testAJobFindsItsOuterLockAgainAfterAnInnerOneOfTheSameName(): void
	{
		$tokens = [];
		$around = static function (ScriptedJob $job, callable $next) use (&$tokens): void {
			$tokens[] = $job->fence();
			$next($job);
			$tokens[] = $job->fence();
		};
		$permit = static fn (): Fenced => (new Fenced('a'))->atMost(2);

		dispatch_sync(new ScriptedJob(static fn ($job) => $job->fence(), [$permit(), $around, $permit()]));
		$this->assertSame($tokens[0], $tokens[1]);
		$this->assertGreaterThan($tokens[0], ScriptedJob::$result);
	}

	/** A package's test suite may not register our provider, and can still lock on Laravel's own "redis" store. */
	public function testALockNeedsNoBindingOfTheProvider(): void
	{
		$this->useDatabase('sqlite');
		config(['cache.stores.stock' => ['driver' => 'redis']]);
		$instances = (new ReflectionProperty(Container::class, 'instances'))->getValue($this->app);
		foreach (preg_grep('/^RedisLock/', array_keys($instances + $this->app->getBindings())) as $name) {
			unset($this->app[$name]);
		}

		Fenced::writes('counter:1')->onStore('stock')->run(static fn () => self::add());
		$this->assertCounters(1, 0);
	}

	/** @return list<string> */
	private static function names(): array
	{
		return array_column(RunningLock::all(), 'name');
	}
}
