<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;

/** A failover of the database has lost the claim of a running job. */
final class LostClaimTest extends DatabaseTestCase
{
	private const WRITE = 'UPDATE counters SET n = n + 1';

	#[TestWith(['pgsql', 'by Laravel'])]
	#[TestWith(['pgbouncer', 'purge'])]
	#[TestWith(['mysql', 'reconnect'])]
	public function testItIsRefusedInItsNewSession(string $kind, string $how): void
	{
		$this->useDatabase($kind);
		$job = fn (string $failover) => function () use ($how, $failover): void {
			DB::table('counters')->count();
			$this->database->pdo->exec($failover);
			if ($how === 'by Laravel') {
				$this->column('SELECT pg_terminate_backend(' . DB::scalar('SELECT pg_backend_pid()') . ', 30000)');
			} else {
				DB::$how();
			}
			Fenced::once('id', fn () => DB::update(self::WRITE));
		};
		try {
			$this->runSynchronously($job('UPDATE redislock_fences SET fence = fence - 1'), [Fenced::writes('a')]);
			$this->fail('it was not refused');
		} catch (StaleFenceException $stale) {
			$this->assertStringContainsString('recorded is missing', $stale->getMessage());
		}
		$this->assertSame(0, $this->database->committed());

		$this->runSynchronously($job('UPDATE redislock_fences SET fence = fence'), [Fenced::writes('a')]);
		$this->assertSame(1, $this->database->committed());
	}

	/** The pool stands for a second server whose database has the same name. */
	#[TestWith(['purge'])]
	#[TestWith(['reconnect'])]
	public function testASwitchOfTenantIsNoFailover(string $how): void
	{
		$this->useDatabase('pgbouncer');
		$tenant = new CounterDatabase('pgsql');
		$this->runSynchronously(function () use ($how, $tenant): void {
			DB::update(self::WRITE);
			$this->database->pdo->exec('DELETE FROM redislock_fences');
			foreach (['port' => 5432, 'database' => $tenant->name] as $setting => $value) {
				config(["database.connections.main.$setting" => $value]);
				DB::$how();
				DB::update(self::WRITE);
			}
		}, [Fenced::writes('a')]);
		$this->assertSame([2, 1], [$this->database->committed(), $tenant->committed()]);
	}
}
