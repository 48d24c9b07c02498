<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use App\Models\Counter;
use Closure;
use Illuminate\Database\Connectors\MySqlConnector;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Schema;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\StaleFenceException;

/** The check for the fence table leaves no session behind, and is left out where a claim proves the same. */
final class TableProbeTest extends RunTestCase
{
	#[TestWith([false])]
	#[TestWith([true])]
	public function testOnlyADefaultFenceOpensASessionForTheCheck(bool $isResolved): void
	{
		$this->prepare('mysql');
		DB::purge();
		if ($isResolved) {
			DB::connection();
		}
		$request = static fn () => (new Fenced('counter:1'))->run(static fn () => self::add());
		$this->assertSame([2], $this->counted($request, 'Connections'));
		DB::purge();
		$this->assertSame([1], $this->counted(static fn () => self::fenced(self::add(...)), 'Connections'));
		$this->assertCounters(2, 0);
	}

	public function testTheSessionAfterTheCheckIsFenced(): void
	{
		$this->prepare('mysql');
		DB::purge();
		$request = fn () => (new Fenced('counter:1'))->run(fn () => $this->addTooLate());
		$this->assertThrows($request, static fn (\Exception $it) => str_contains("$it", StaleFenceException::class));
		$this->assertCounters(10, 0);
	}

	public function testAnApplicationsConnectorStillChoosesTheSession(): void
	{
		$this->prepare('mysql');
		$connector = new class extends MySqlConnector {
			public int $tenant = 1;

			public function connect(array $config)
			{
				return tap(parent::connect($config), fn ($pdo) => $pdo->exec("SET @tenant = $this->tenant"));
			}
		};
		app()->instance('db.connector.' . DB::getDriverName(), $connector);
		DB::purge();
		$this->assertSame(2, (new Fenced('a'))->run(static function () use ($connector): int {
			$connector->tenant = 2;
			return DB::scalar('SELECT @tenant');
		}));
	}

	public function testWorkWithoutAQueryLeavesNoSessionForLaterWork(): void
	{
		$this->prepare('mysql');
		DB::purge();
		(new Fenced('a'))->run(static fn () => null);
		$later = static fn () => self::fenced(static fn () => self::add());
		$this->assertSame([1], $this->counted($later, 'Connections'));
	}

	public function testTheClaimOfTheReloadReplacesTheProbe(): void
	{
		$this->prepare('mysql');
		$job = fn () => $this->runSynchronously(static fn () => null, [new Fenced('a')], Counter::find(1));
		$this->assertSame([0, 1], $this->counted($job, 'Com_update', 'Com_insert'));
	}

	#[TestWith(['pgsql', 'production'])]
	#[TestWith(['mysql', 'local'])]
	#[TestWith(['sqlite', 'production'])]
	public function testAJobWithAModelDoesNotStartWithoutTheTable(string $kind, string $environment): void
	{
		$this->prepare($kind, $environment);
		Schema::drop('redislock_fences');
		foreach ([new Fenced('a'), Fenced::writes('a')] as $fenced) {
			$job = fn () => $this->runSynchronously(fn () => $this->fail('it runs'), [$fenced], Counter::find(1));
			$this->assertThrows($job, CannotFenceException::class, 'redislock:install');
		}
	}

	private function prepare(string $kind, string $environment = 'production'): void
	{
		$this->useDatabase($kind);
		$this->useEnvironment($environment);
	}

	/** @return list<int> by how much the work has raised these counters of MySQL */
	private function counted(Closure $work, string ...$names): array
	{
		$read = fn (string $name): int =>
			(int) $this->database->pdo->query("SHOW GLOBAL STATUS LIKE '$name'")->fetchColumn(1);
		$before = array_map($read, $names);
		$work();
		return array_map(static fn (string $name, int $old): int => $read($name) - $old, $names, $before);
	}
}
