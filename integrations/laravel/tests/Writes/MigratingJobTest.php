<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use Closure;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Schema;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use Throwable;

/** A job that creates or drops the fence table fails, and works with fenceWrites(false). */
final class MigratingJobTest extends DatabaseTestCase
{
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testADatabaseWithoutTheTable(string $kind): void
	{
		$this->useDatabase($kind);
		Schema::drop('redislock_fences');
		$this->assertRemedyWorks(fn () => self::migrate('migrate'), '#the-table-redislock_fences-is-missing');
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testMigrateFresh(string $kind): void
	{
		$this->useDatabase($kind);
		Artisan::call('migrate:install');
		$this->assertRemedyWorks(fn () => self::migrate('migrate:fresh'), '#the-table-redislock_fences-is-missing');
	}

	private static function migrate(string $command): int
	{
		return Artisan::call($command, ['--path' => __DIR__ . '/../../database/migrations', '--realpath' => true]);
	}

	private function assertRemedyWorks(Closure $work, string $message): void
	{
		$fenced = fn () => $this->runSynchronously($work, [Fenced::writes('a')]);
		$this->assertThrows($fenced, Throwable::class, $message);
		$this->assertSame(0, $this->runSynchronously($work, [Fenced::writes('a')->fenceWrites(false)]));
		$write = fn () => DB::table('migrations')->delete();
		$this->assertSame(1, $this->runSynchronously($write, [Fenced::writes('a')]));
	}
}
