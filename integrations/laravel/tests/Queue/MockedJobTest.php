<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Queue;

use Illuminate\Contracts\Queue\Job;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Jobs\DatabaseJob;
use Illuminate\Queue\Jobs\RedisJob;
use Illuminate\Queue\Jobs\SqsJob;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use JMac\Testing\Double;
use Mockery;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\StaleFenceException;

/** An application's test may mock the queue's job, and expect only the call that WithoutOverlapping makes. */
final class MockedJobTest extends DatabaseTestCase
{
	public static function mocks(): iterable
	{
		foreach (['mock', 'spy', 'PHPUnit', 'Double'] as $kind) {
			foreach (['array', 'redislock'] as $store) {
				yield "$kind, $store" => [$kind, $store];
			}
		}
	}

	#[DataProvider('mocks')]
	public function testAJobRunsOrIsReleased(string $kind, string $store): void
	{
		$this->useDatabase('sqlite');
		config(['cache.default' => $store]);
		$writes = static fn () => Fenced::writes('a')->waitFor(0);
		$runs = 0;
		foreach ([Job::class, RedisJob::class, DatabaseJob::class, SqsJob::class] as $class) {
			foreach ([[$writes(), 1], [$writes()->requeueFor(60), 1], [$writes()->dontRelease(), 0]] as [$fenced, $n]) {
				$job = fn (int $releases) => self::job($fenced)->setJob($this->mockJob($kind, $class, $releases));
				$job(0)->handle();
				$fenced->handle($job(0), static fn ($job) => $job->handle());
				$this->assertTrue(($lock = Cache::lock('a', 600))->get());
				$fenced->handle($job($n), static fn ($job) => $job->handle());
				$lock->release();
				$this->assertSame($runs += 2, $this->database->committed(), $class);
			}
		}
		// Otherwise, Mockery's integration with PHPUnit calls the test risky.
		$unexpected = Mockery::getContainer()->mockery_thrownExceptions();
		$this->assertSame([], array_filter($unexpected, static fn ($problem) => !$problem->dismissed()));
	}

	#[DataProvider('mocks')]
	public function testAJobThatSwallowsARejectedWriteFails(string $kind, string $store): void
	{
		$this->useDatabase('sqlite');
		config(['cache.default' => $store]);
		$job = self::job($fenced = Fenced::writes('a'))->setJob($this->mockJob($kind, RedisJob::class, 0));
		$work = function ($job): void {
			$job->handle();
			$this->database->pdo->exec('UPDATE redislock_fences SET fence = fence + 1 WHERE fence > 0');
			rescue($job->handle(...), report: false);
		};
		$this->assertThrows(fn () => $fenced->handle($job, $work), StaleFenceException::class);
	}

	public function testWhatAMockExpectsIsStillUsed(): void
	{
		$queued = Mockery::mock(RedisJob::class, ['getConnectionName' => 'redis', 'payload' => []]);
		$queued->expects('timeout')->once()->andReturn(10);
		$queued->expects('attempts')->andReturn(5);
		$queued->expects('release')->with(Mockery::anyOf(...range(8, 16)));
		Cache::lock('a', 600)->get();
		$fenced = new Fenced('a');
		$this->assertNull($fenced->handle(self::job($fenced)->setJob($queued), static fn () => 'ran'));
	}

	public function testAnErrorOfTheApplicationIsNotTakenForAMissingExpectation(): void
	{
		$job = new class {
			public object $job;

			public function attempts(): int
			{
				throw new \BadMethodCallException('a typo');
			}

			public function release(): void
			{
			}
		};
		$job->job = new \stdClass();
		Cache::lock('a', 600)->get();
		$this->expectExceptionObject(new \BadMethodCallException('a typo'));
		(new Fenced('a'))->handle($job, static fn () => 'ran');
	}

	private function mockJob(string $kind, string $class, int $releases): Job
	{
		if ($kind === 'PHPUnit') {
			$mock = $this->createMock($class);
			$mock->expects($this->exactly($releases))->method('release');
		} elseif ($kind === 'Double') {
			$mock = Double::for($class)->strict();
			$mock->expects('release')->times($releases);
			$this->beforeApplicationDestroyed(static fn () => Double::verify($mock));
		} else {
			$mock = Mockery::$kind($class);
			$mock->shouldReceive('release')->times($releases);
		}
		return $mock;
	}

	private static function job(Fenced $fenced): object
	{
		return new class ($fenced) implements ShouldQueue {
			use Queueable;

			public function __construct(private Fenced $fenced)
			{
			}

			public function middleware(): array
			{
				return [$this->fenced];
			}

			public function handle(): void
			{
				Fenced::once(random_bytes(8), fn () => DB::table('counters')->where('id', 1)->increment('n'));
			}
		};
	}
}
