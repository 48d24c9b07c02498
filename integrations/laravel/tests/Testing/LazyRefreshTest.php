<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Testing;

use App\Jobs\ScriptedJob;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Testing\LazilyRefreshDatabase;
use Illuminate\Foundation\Testing\RefreshDatabaseState;
use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;

/** An application's own test, in which a fenced job is the first to use the database. */
final class LazyRefreshTest extends ApplicationTestCase
{
	use LazilyRefreshDatabase;

	public function createApplication(): Application
	{
		$app = parent::createApplication();
		config([
			'database.default' => 'memory',
			'database.connections.memory' => ['driver' => 'sqlite', 'database' => ':memory:', 'prefix' => ''],
		]);
		$app['migrator']->path(dirname(__DIR__, 2) . '/database/migrations');
		RefreshDatabaseState::$migrated = false;
		RefreshDatabaseState::$inMemoryConnections = [];
		return $app;
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testTheMigrationsRunOutsideOfTheFence(bool $fenceWrites): void
	{
		$write = static fn () => DB::table('migrations')->update(['batch' => 7]);
		$work = static fn ($job) => $fenceWrites ? $write() : $job->fencedTransaction($write);
		$this->assertFalse(RefreshDatabaseState::$migrated);
		dispatch_sync(new ScriptedJob($work, [(new Fenced('a'))->fenceWrites($fenceWrites)]));
		$this->assertDatabaseHas('migrations', ['batch' => 7]);
		$this->assertSame(1, DB::table('redislock_fences')->where('fence', '>', 0)->count());
		$this->assertSame(1, DB::transactionLevel());
		$this->assertSame([DB::getPdo()], array_values(RefreshDatabaseState::$inMemoryConnections));
	}
}
