<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Testing;

use App\Jobs\ScriptedJob;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Testing\RefreshDatabase;
use Illuminate\Foundation\Testing\RefreshDatabaseState;
use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Testing\InteractsWithLocks;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;

/** loseLock() with the phpunit.xml of a new application: the array store, the sync queue and SQLite in memory. */
final class LoseLockInMemoryTest extends ApplicationTestCase
{
	use InteractsWithLocks;
	use RefreshDatabase;

	public function createApplication(): Application
	{
		$app = parent::createApplication();
		config([
			'cache.default' => 'array',
			'queue.default' => 'sync',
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
	public function testTheWriteIsRejectedAndTheRetrySucceeds(bool $once): void
	{
		$write = static fn () => DB::table('migrations')->increment('batch');
		$work = $once ? static fn () => Fenced::once('id', $write) : $write;
		$dispatch = static fn () => ScriptedJob::dispatch($work, [Fenced::writes('a')]);
		$this->loseLock('a', $dispatch);
		$this->assertDatabaseHas('migrations', ['batch' => 1]);
		$dispatch();
		$this->assertDatabaseHas('migrations', ['batch' => 2]);
	}
}
