<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Schema;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Config\ConfigReports;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;

/** Every exclusive lock fences. A program that cannot be fenced works, or fails before its first step. */
final class DefaultFenceTest extends RunTestCase
{
	private int $payments = 0;

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testAStaleJobIsRejectedUnderAnOldConfigurationFile(string $kind): void
	{
		$this->prepare($kind);
		config(['redislock.strict' => false, 'redislock.fence_writes' => false, 'redislock.fenced.grace' => 1]);
		$this->assertThrows(fn () => $this->job($this->addTooLate(...)), StaleFenceException::class);
		$this->assertCounters(10, 0);
		$this->runSynchronously($this->addTooLate(...), [(new Fenced('counter:1'))->fenceWrites(false)]);
		$this->assertCounters(11, 0);
		$unknown = static fn (string $key): string =>
			"The setting redislock.$key is ignored, because the package has no such setting";
		$this->assertSame([$unknown('strict'), $unknown('fence_writes')], array_column(ConfigReports::all(), 'what'));
	}

	public function testOnlyAGraceThatSomebodyHasChosenInterrupts(): void
	{
		$this->assertSame(INF, Settings::seconds('fenced.grace'));
		foreach ([[1, INF], ['1s', 1.0], [5, 5.0], [0, 0.0]] as [$value, $seconds]) {
			config(['redislock.fenced.grace' => $value]);
			$this->assertSame($seconds, Settings::seconds('fenced.grace'));
		}
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testAMissingTableIsNoticedBeforeThePayment(string $kind): void
	{
		$this->prepare($kind);
		Schema::drop('redislock_fences');
		foreach ([new Fenced('a'), Fenced::writes('a')] as $fenced) {
			foreach ([DB::purge(...), DB::disconnect(...), DB::getPdo(...)] as $before) {
				$before();
				$pays = fn () => $this->runSynchronously($this->pay(...), [$fenced]);
				$this->assertThrows($pays, CannotFenceException::class, 'redislock:install');
			}
		}
		$this->assertSame(0, $this->payments);
		$this->runSynchronously($this->pay(...), [(new Fenced('a'))->fenceWrites(false)]);
		$this->runSynchronously($this->pay(...), [(new Fenced('a'))->atMost(2)]);
		$this->assertCounters(2, 0);
	}

	#[TestWith(['pgsql', 'SET default_transaction_read_only = on'])]
	#[TestWith(['pgsql', 'SET ROLE pg_read_all_data'])]
	#[TestWith(['mysql', 'SET SESSION TRANSACTION READ ONLY'])]
	#[TestWith(['sqlite', 'PRAGMA query_only = 1'])]
	public function testAReadOnlySessionIsRefusedBeforeTheFirstStep(string $kind, string $sql): void
	{
		$this->prepare($kind);
		$this->job(self::read(...));
		DB::unprepared($sql);
		$this->assertThrows(fn () => $this->job($this->pay(...)), CannotFenceException::class, 'only reads');
		$this->assertSame(0, $this->payments);
		$this->assertSame(0, $this->runSynchronously(self::read(...), [(new Fenced('a'))->fenceWrites(false)]));
	}

	public function testTheCheckLeavesNoTransactionOpenWithoutAutocommit(): void
	{
		$this->prepare('mysql');
		DB::unprepared('SET autocommit = 0');
		$this->job(static fn () => DB::transaction(static fn () => self::add()));
		$this->assertFalse(DB::getPdo()->inTransaction());
		$this->assertCounters(1, 0);
	}

	public function testAReadOnlyTransaction(): void
	{
		$this->prepare('pgsql');
		$readOnly = static fn (Closure $work) => DB::transaction(static function () use ($work) {
			DB::statement('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY');
			return $work();
		});
		$this->assertSame(0, $this->job(static fn () => $readOnly(self::read(...))));
		$readOnly(function (): void {
			$this->assertThrows(fn () => $this->job($this->pay(...)), CannotFenceException::class, 'read-only');
			$this->assertSame([0, 0], [self::read(), $this->payments]);
		});
	}

	public function testAMissingTableStopsAJobInItsCallersTransaction(): void
	{
		$this->prepare('pgsql');
		DB::statement('DROP TABLE redislock_fences');
		DB::transaction(function (): void {
			$this->assertThrows(fn () => $this->job($this->pay(...)), CannotFenceException::class, 'redislock_fences');
			$this->assertSame([0, 0], [self::read(), $this->payments]);
		});
	}

	public function testAJobThatPaysAndThenReachesATenantWithoutTheTable(): void
	{
		$this->prepare('pgsql');
		$this->collectReports();
		DB::unprepared('CREATE SCHEMA tenant; CREATE TABLE tenant.counters AS SELECT * FROM counters');
		$inTenant = static function (Closure $work): void {
			DB::statement('SET search_path = tenant');
			try {
				$work();
			} finally {
				DB::statement('SET search_path = public');
			}
		};
		$this->job(fn () => [self::read(), $inTenant($this->pay(...))]);
		$this->job(fn () => $inTenant(fn () => DB::transaction($this->pay(...))));
		$this->job(fn () => DB::transaction(fn () => [self::add(), $inTenant($this->pay(...))]));
		$stale = fn () => $this->job(fn () => [$inTenant($this->pay(...)), $this->addTooLate()]);
		$this->assertThrows($stale, StaleFenceException::class);
		$lost = static fn () => $inTenant(static fn () => [Cache::lock('counter:1')->forceRelease(), self::add()]);
		$isLoss = fn (\Exception $it) => str_contains("$it", LostException::class);
		$this->assertThrows(fn () => $this->job($lost), $isLoss);
		$this->assertSame([4, [4]], [$this->payments, $this->column('SELECT n FROM tenant.counters WHERE id = 1')]);
		$this->assertCounters(11, 0);
	}

	public function testTheCheckDoesNotTieAJobToTheDatabaseOfItsSettings(): void
	{
		$this->prepare('sqlite');
		$tenant = new CounterDatabase('sqlite');
		$tenant->pdo->exec('DROP TABLE redislock_fences');
		DB::purge();
		$this->job(fn () => [config(['database.connections.main' => $tenant->settings()]), $this->pay()]);
		$this->assertSame([0, 1], [$this->database->committed(), $tenant->committed()]);
	}

	public function testAJobWithoutQueriesNeedsNoDatabase(): void
	{
		$this->prepare('sqlite');
		config(['database.connections.main.database' => "{$this->database->name}.missing"]);
		DB::purge();
		$this->assertSame('ran', $this->job(static fn () => 'ran'));
	}

	#[TestWith(['redis'])]
	#[TestWith(['database'])]
	public function testContentionUsesNoTry(string $queue): void
	{
		$this->prepare('sqlite');
		config(['queue.default' => $queue]);
		$work = fn () => $this->workNextJob($queue, $this->id, new WorkerOptions(sleep: 0, maxTries: 1));
		$forms = [new Fenced('a'), Fenced::writes('a')->waitFor(0), (new Fenced('a'))->atMost(1)];
		foreach ($forms as $done => $fenced) {
			dispatch(new ScriptedJob($this->pay(...), [$fenced]));
			(clone $fenced)->fenceWrites(false)->run(fn () => [$work(), $this->travel(70)->seconds(), $work()]);
			$this->assertSame($done, $this->payments);
			$this->travel(70)->seconds();
			$work();
			$this->assertSame($done + 1, $this->payments);
		}
	}

	private function prepare(string $kind): void
	{
		$this->useDatabase($kind);
		$this->useEnvironment('production');
	}

	private function job(Closure $work): mixed
	{
		return $this->runSynchronously(static fn () => $work(), [(new Fenced('counter:1'))->expireAfter(3600)]);
	}

	private function pay(): void
	{
		$this->payments++;
		self::add();
	}

	private static function read(): int
	{
		return DB::table('counters')->where('id', 1)->value('n');
	}
}
