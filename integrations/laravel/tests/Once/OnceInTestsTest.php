<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Foundation\Testing\LazilyRefreshDatabase;
use Illuminate\Foundation\Testing\RefreshDatabaseState;
use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\HasFence;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\StaleFenceException;

/** Fenced::once() in an application's own test: the array store, and a transaction around the test. */
final class OnceInTestsTest extends ApplicationTestCase
{
	use LazilyRefreshDatabase;

	public function createApplication(): Application
	{
		$app = parent::createApplication();
		config([
			'cache.default' => 'array',
			'database.default' => 'memory',
			'database.connections.memory' => ['driver' => 'sqlite', 'database' => ':memory:', 'prefix' => ''],
		]);
		$app['migrator']->path(dirname(__DIR__, 2) . '/database/migrations');
		RefreshDatabaseState::$migrated = false;
		RefreshDatabaseState::$inMemoryConnections = [];
		return $app;
	}

	private function job(string $id, ?Fenced $fenced = null): object
	{
		return new class ($id, $fenced ?? Fenced::writes('a')) implements ShouldQueue {
			use HasFence;
			use Queueable;

			public int $commits = 0;

			public function __construct(private string $id, private Fenced $fenced)
			{
			}

			public function middleware(): array
			{
				return [$this->fenced];
			}

			public function handle(): ?bool
			{
				return Fenced::once($this->id, function (): void {
					DB::table('migrations')->increment('batch');
					DB::afterCommit(fn () => $this->commits++);
				});
			}
		};
	}

	#[TestWith([true, true])]
	#[TestWith([true, false])]
	#[TestWith([false, true])]
	#[TestWith([false, false])]
	public function testWithAndWithoutTheMiddleware(bool $isDirect, bool $isMigrated): void
	{
		if ($isMigrated) {
			$this->assertDatabaseHas('migrations', ['batch' => 1]);
		}
		$run = fn (object $job) => $isDirect ? $job->handle() : Fenced::writes('a')->handle($job, $job->handle(...));
		[$one, $two] = [$this->job('1'), $this->job('2')->withFakeQueueInteractions()];
		$this->assertSame([true, true, null], [$run($one), $run($two), $run($one)]);
		$this->assertSame([1, 1, 1], [$one->commits, $two->commits, DB::transactionLevel()]);
		$this->assertDatabaseHas('migrations', ['batch' => 3]);
	}

	public function testAFenceFromLongAgo(): void
	{
		$this->assertTrue($this->job('1')->withFence()->handle());
		$this->expectException(StaleFenceException::class);
		$this->job('2')->withFence(1)->handle();
	}

	public function testAJobThatWouldFailInAWorkerFailsHere(): void
	{
		$this->expectException(CannotFenceException::class);
		$this->job('1', (new Fenced('a'))->fenceWrites(false))->handle();
	}

	public function testAListenerWhoseMiddlewareNeedsItsEvent(): void
	{
		$listener = new class {
			public function middleware(object $event): array
			{
				return [Fenced::writes('a')];
			}

			public function handle(): ?bool
			{
				return Fenced::once('1', fn () => null);
			}
		};
		$this->expectException(CannotFenceException::class);
		$listener->handle();
	}

	public function testOutsideOfTestsHandleNeedsItsMiddleware(): void
	{
		$this->useEnvironment('local');
		$this->expectException(CannotFenceException::class);
		$this->job('1')->handle();
	}
}
