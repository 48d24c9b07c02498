<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Closure;
use DomainException;
use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Support\Facades\Bus;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\NotAcquiredException;

/** On a test's sync queue, a job that needs its caller's lock runs after that caller. */
final class FollowUpsTest extends RunTestCase
{
	private array $order = [];

	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('sqlite');
		config(['queue.default' => 'sync']);
	}

	public function testAJobQueuesItsNextPage(): void
	{
		$locks = [
			static fn () => [Fenced::writes('a')],
			static fn () => [Fenced::writes('a'), Fenced::writes('b')],
			static fn () => [(new Fenced('a'))->atMost(1)],
		];
		foreach ($locks as $lock) {
			$page = function (int $number) use (&$page, $lock): void {
				Bus::dispatch(new ScriptedJob(function () use ($number, $page): void {
					if ($number < 3) {
						$page($number + 1);
					}
					$this->order[] = $number;
				}, $lock()));
			};
			$this->order = [];
			$page(1);
			$this->assertSame([1, 2, 3], $this->order);
		}
	}

	public function testTheCallerDoesNotOverwriteItsFollowUpWhoseChainGoesOn(): void
	{
		self::fenced(function (): void {
			$counter = Counter::find(1);
			Bus::chain([self::job(static fn () => self::add()), self::job(static fn () => self::add())])->dispatch();
			$this->assertSame(1, self::add($counter));
		});
		$this->assertCounters(3, 0);
	}

	public function testAFailureReachesTheTestAndStopsNoOtherFollowUp(): void
	{
		$this->assertThrows(static fn () => self::fenced(static fn () => [
			Bus::dispatch(self::job(static fn () => throw new DomainException())),
			Bus::dispatch(self::job(static fn () => self::add())),
		]), DomainException::class);
		self::fenced(static fn () => null);
		$this->assertCounters(1, 0);
	}

	#[TestWith([1])]
	#[TestWith([5])]
	public function testAFollowUpThatThrowsFailsOnceAndFreesItsUniqueLock(int $tries): void
	{
		$failed = fn () => $this->order[] = 'failed';
		$work = static fn () => throw new DomainException();
		$job = new RetriedFollowUp($work, [new Fenced('counter:1')], null, $failed);
		$job->tries = $tries;
		$queue = static function () use ($job): void {
			dispatch(clone $job);
		};
		$this->assertThrows(static fn () => self::fenced($queue), DomainException::class);
		$this->assertThrows(static fn () => self::fenced($queue), DomainException::class);
		$this->assertSame(['failed', 'failed'], $this->order);
	}

	public function testAJobFromACopyOfTheContainerIsNotLost(): void
	{
		self::fenced(function (): void {
			Container::setInstance(clone $this->app);
			try {
				Bus::dispatch(self::job(static fn () => self::add()));
			} finally {
				Container::setInstance($this->app);
			}
		});
		$this->assertCounters(1, 0);
	}

	public function testACallerThatWantsTheOutcomeIsStillRefused(): void
	{
		$call = static fn () => self::fenced(static fn () => dispatch_sync(self::job(static fn () => self::add())));
		$this->assertThrows($call, NotAcquiredException::class);
		$this->assertCounters(0, 0);
	}

	private static function job(Closure $work): ScriptedJob
	{
		return new ScriptedJob($work, [new Fenced('counter:1')]);
	}
}

final class RetriedFollowUp extends ScriptedJob implements ShouldBeUnique
{
	public int $tries = 1;
}
