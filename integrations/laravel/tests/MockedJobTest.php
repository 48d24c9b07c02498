<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use Illuminate\Contracts\Queue\Job;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Jobs\DatabaseJob;
use Illuminate\Queue\Jobs\RedisJob;
use Illuminate\Queue\Jobs\SqsJob;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Mockery;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;

/** An application's test may mock the queue's job, and expect only the call that WithoutOverlapping makes. */
final class MockedJobTest extends DatabaseTestCase
{
	public static function mocks(): iterable
	{
		foreach (['mock', 'spy', 'PHPUnit'] as $kind) {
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

	public function testWhatAMockExpectsIsStillUsed(): void
	{
		$queued = Mockery::mock(RedisJob::class, ['getConnectionName' => 'redis', 'payload' => []]);
		$queued->expects('timeout')->twice()->andReturn(10);
		$queued->expects('attempts')->andReturn(5);
		$queued->expects('release')->with(Mockery::anyOf(...range(8, 16)));
		Cache::lock('a', 600)->get();
		$fenced = new Fenced('a');
		$this->assertNull($fenced->handle(self::job($fenced)->setJob($queued), static fn () => 'ran'));
	}

	private function mockJob(string $kind, string $class, int $releases): Job
	{
		if ($kind === 'PHPUnit') {
			$mock = $this->createMock($class);
			$mock->expects($this->exactly($releases))->method('release');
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
