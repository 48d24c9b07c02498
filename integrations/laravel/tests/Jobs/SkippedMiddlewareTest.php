<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use App\Jobs\ScriptedJob;
use Illuminate\Bus\Dispatcher;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use InvalidArgumentException;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\NotAcquiredException;
use RedisLock\Pdo\StaleFenceException;

/** Laravel runs no middleware for dispatchNow(), or for a job without ShouldQueue. Such a job still takes its lock. */
final class SkippedMiddlewareTest extends RunTestCase
{
	public function testTheJobIsLockedAndFenced(): void
	{
		$this->useDatabase('sqlite');
		$fenced = [(new Fenced('counter:1'))->expireAfter(3600)];
		$forms = [
			static fn ($work) => Bus::dispatchNow(new ScriptedJob(static fn () => $work(), $fenced)),
			static fn ($work) => Bus::dispatchNow((new ScriptedJob(static fn () => $work(), []))->through($fenced)),
			static fn ($work) => Bus::dispatch(self::plainJob($work, static fn () => $fenced)),
			static fn ($work) => dispatch_sync(self::plainJob($work, static fn () => $fenced)),
		];
		foreach ($forms as $run) {
			$this->redis()->setex($this->key('counter:1'), 60, 'another process');
			$this->assertThrows(fn () => $run($this->fail(...)), NotAcquiredException::class, 'running synchronously');
			$this->redis()->del($this->key('counter:1'));
			$this->assertThrows(fn () => $run($this->addTooLate(...)), StaleFenceException::class);
		}
		$this->assertCounters(40, 0);
		$this->assertSame(41, $run(self::add(...)));
	}

	public function testItsCallerMayHoldTheLock(): void
	{
		$this->useDatabase('sqlite');
		$run = static fn () => Bus::dispatch(self::plainJob(self::add(...), static fn () => [new Fenced('counter:1')]));
		self::fenced($run);
		Cache::lock('counter:1', 60)->get($run);
		$this->assertCounters(2, 0);
	}

	public function testOnlyOurMiddlewareRunsAndOnlyOurRefusalCounts(): void
	{
		$other = fn () => [fn () => $this->fail('It has run')];
		$broken = static fn () => throw new \LogicException('It needs its queue');
		foreach ([$other, $broken] as $middleware) {
			$this->assertSame('ran', Bus::dispatch(self::plainJob(static fn () => 'ran', $middleware)));
		}
		foreach ([[''], ['a', 'b'], [['a', '']]] as $arguments) {
			$invalid = self::plainJob($this->fail(...), static fn () => [Fenced::writes(...$arguments)]);
			$this->assertThrows(static fn () => Bus::dispatch($invalid), InvalidArgumentException::class);
		}
	}

	public function testItsMiddlewareMethodMayDispatchAnotherJob(): void
	{
		$other = self::plainJob(static fn () => 'other', static fn () => []);
		$job = self::plainJob(static fn () => 'ran', static fn () => [Bus::dispatch($other)]);
		$this->assertSame('ran', Bus::dispatch($job));
	}

	public function testTheLockSurroundsTheOtherPipesOfTheBus(): void
	{
		$this->useDatabase('sqlite');
		$isLocked = fn (): bool => (bool) $this->redis()->exists($this->key('counter:1'));
		$pipes = [static fn (object $job, \Closure $next): array => [$isLocked(), $next($job), $isLocked()]];
		$job = self::plainJob(static fn () => 'ran', static fn () => [new Fenced('counter:1')]);
		$this->assertSame([true, 'ran', true], Bus::pipeThrough($pipes)->dispatch($job), 'pipes that come later');
		$unlocked = self::plainJob(static fn () => 'ran', static fn () => []);
		$this->assertSame([false, 'ran', false], Bus::dispatch($unlocked));

		$subclass = new class ($this->app) extends Dispatcher {
		};
		$this->app->singleton(Dispatcher::class, static fn () => $subclass->pipeThrough($pipes));
		$this->assertSame([true, 'ran', true], app(Dispatcher::class)->dispatch($job), 'a subclass of the bus');
	}

	private static function plainJob(\Closure $work, \Closure $middleware): object
	{
		return new class ($work, $middleware) {
			public function __construct(private \Closure $work, private \Closure $list)
			{
			}

			public function middleware(): array
			{
				return ($this->list)();
			}

			public function handle(): mixed
			{
				return ($this->work)();
			}
		};
	}
}
