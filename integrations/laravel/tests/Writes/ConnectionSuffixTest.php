<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;

/** A connection such as "main::direct" has the settings of "main", but a session of its own. */
final class ConnectionSuffixTest extends DatabaseTestCase
{
	private const POOLED = ['pooled' => true, 'direct' => ['username' => 'redislock']];

	#[TestWith(['main::read'])]
	#[TestWith(['main::write'])]
	public function testTheNextJobDoesNotInheritAStoppedJobsSession(string $name): void
	{
		$this->useDatabase('pgsql');
		$this->assertSessionIsReset($name);
	}

	#[Group('since-13')]
	public function testTheNextJobDoesNotInheritAStoppedJobsDirectSession(): void
	{
		$this->useDatabase('pgsql', self::POOLED);
		$this->assertSessionIsReset('main::direct');
	}

	#[Group('since-13')]
	public function testTheDirectSessionsOfAnInterruptedJobAreClosed(): void
	{
		$this->useDatabase('pgsql', self::POOLED);
		DB::connection('main::direct')->select('SELECT pg_advisory_lock(1)');
		DB::getDirectPdo()->query('SELECT pg_advisory_lock(2)');
		DatabaseConnections::disconnect();
		$this->assertSame([null, null], [DB::getRawDirectPdo(), DB::connection('main::direct')->getRawDirectPdo()]);
		$this->until(fn () => $this->column("SELECT objid FROM pg_locks WHERE locktype = 'advisory'") === []);
	}

	#[Group('since-13')]
	#[TestWith(['purge', 10])]
	#[TestWith(['reconnect', 0])]
	public function testAfterATenantSwitchADirectModelIsFromItsOwnDatabase(string $how, int $expected): void
	{
		$this->useDatabase('pgsql', self::POOLED);
		$tenant = new CounterDatabase('pgsql');
		$tenant->pdo->exec('UPDATE counters SET n = 77');
		$toTenant = function ($job, $next) use ($tenant, $how) {
			config(['database.connections.main.database' => $tenant->name]);
			DB::$how('main::direct');
			$this->database->pdo->exec('UPDATE counters SET n = 10');
			return $next($job);
		};
		$look = static fn ($job) => [$job->data->n, $job->data->getConnectionName()];
		$seen = $this->runSynchronously($look, [$toTenant, new Fenced('a')], Counter::on('main::direct')->find(1));
		$this->assertSame([$expected, 'main::direct'], $seen);
	}

	private function assertSessionIsReset(string $name): void
	{
		$this->collectReports();
		$stopped = static function (ScriptedJob $job) use ($name): void {
			DB::connection($name)->statement("SET statement_timeout = '77s'");
			Cache::lock('a')->forceRelease();
			$job->renewFence();
			Fenced::checkpoint();
		};
		dispatch(new ScriptedJob($stopped, [new Fenced('a')]));
		dispatch(new ScriptedJob(static fn () => DB::connection($name)->scalar('SHOW statement_timeout'), []));
		$this->runNextJob();
		$this->runNextJob();
		$this->assertSame('0', ScriptedJob::$result);
	}
}
