<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use Closure;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\DB;
use InvalidArgumentException;
use RedisLock\Laravel\Doctor\TableCheck;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;

/** A listed connection that has settings only while a tenant is active, as with stancl/tenancy. */
final class TenantConnectionTest extends DatabaseTestCase
{
	private const WRITE = 'UPDATE counters SET n = n + 1 WHERE id = 1';

	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('sqlite');
		config(['database.connections.tenant' => null, 'redislock.fence_connections' => ['main', 'tenant']]);
	}

	public function testACentralJobRunsAndIsFencedInEachTenant(): void
	{
		[$one, $other] = [new CounterDatabase('pgsql'), new CounterDatabase('pgsql')];
		$bill = fn () => Fenced::once('bill', fn () => DB::update(self::WRITE));
		$job = fn () => [DB::update(self::WRITE), self::inTenant($one, $bill), self::inTenant($other, $bill)];
		$this->runSynchronously($job, [Fenced::writes('a')]);
		$this->assertSame([1, 1, 1], [$this->database->committed(), $one->committed(), $other->committed()]);

		(new FenceGuard($other->pdo))->claim('a', FenceGuard::MAX_FENCE);
		$this->expectException(StaleFenceException::class);
		$write = fn () => self::inTenant($other, fn () => DB::update(self::WRITE));
		$this->runSynchronously($write, [Fenced::writes('a')]);
	}

	public function testAMistypedNameFailsTheJobAndSaysHowToDeclareIt(): void
	{
		config(['redislock.fence_connections' => ['main', 'tennant']]);
		$this->expectException(InvalidArgumentException::class);
		$this->expectExceptionMessageMatches('/"tennant" cannot be fenced.*inside a tenant.*null/');
		$this->runSynchronously(fn () => $this->fail('the job runs'), [Fenced::writes('a')]);
	}

	public function testTheCommandsWorkOutsideATenantAndInside(): void
	{
		$this->assertSame(['hint'], array_column(TableCheck::findings(), 'severity'));
		$this->assertSame(0, Artisan::call('redislock:clean-up'));
		$this->assertMatchesRegularExpression('/main: 0 deleted\s+tenant: skipped/', Artisan::output());

		self::inTenant($tenant = new CounterDatabase('sqlite'), function () use ($tenant): void {
			Artisan::call('redislock:clean-up');
			$this->assertStringContainsString('tenant: 0 deleted', Artisan::output());
			$tenant->pdo->exec('DROP TABLE redislock_fences');
			$this->assertSame(['problem'], array_column(TableCheck::findings(), 'severity'));
		});

		$this->expectExceptionMessage('[tenant] not configured');
		Artisan::call('redislock:clean-up --connection=tenant');
	}

	private static function inTenant(CounterDatabase $tenant, Closure $work): void
	{
		config(['database.connections.tenant' => $tenant->settings(), 'database.default' => 'tenant']);
		try {
			$work();
		} finally {
			DB::purge('tenant');
			config(['database.connections.tenant' => null, 'database.default' => 'main']);
		}
	}
}
