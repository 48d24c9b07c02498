<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use App\Jobs\ScriptedJob;
use Closure;
use DomainException;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Log;
use PDO;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\LogLines;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Pdo\Unfenced;
use RedisLock\Pdo\Writes\UnfinishedException;

/** Writes on a connection that the fence or once() does not cover. */
final class SecondConnectionTest extends RunTestCase
{
	private CounterDatabase $billing;

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testAWriteOnAnotherConnectionFlagsTheIdOfARolledBackCallback(string $kind): void
	{
		$this->prepare($kind, 'production');
		$callbacks = [
			'one write' => self::credit(...),
			'its own transaction' => static fn () => DB::connection('billing')->transaction(self::credit(...)),
			'a connection that is purged' => static fn () => [self::credit(), DB::purge('billing')],
			'a nested call' => static fn () => Once::run(uniqid(), self::credit(...)),
			'the same database' => static fn () =>
				DB::connection('second')->table('notes')->insert(['body' => uniqid()]),
		];
		foreach ($callbacks as $id => $callback) {
			$fails = static fn () => Once::run($id, static fn () => [$callback(), throw new DomainException()]);
			$log = new LogLines();
			$this->assertThrows($fails, DomainException::class);
			$this->assertCount(1, preg_grep('/"main" were rolled back, but not.*--forget/', $log->take()), $id);
			$this->assertThrows($fails, UnfinishedException::class, 'rolled back after a write on another connection');
			$this->assertTrue(Once::run("healthy $id", $callback));
		}
		$this->assertSame([0, 8], $this->committed());

		$undone = static fn () => DB::connection('billing')->transaction(static fn () => [
			self::credit(),
			throw new DomainException(),
		]);
		$this->assertThrows(static fn () => Once::run('undone', $undone), DomainException::class);
		$this->assertTrue(Once::run('undone', self::credit(...)));
	}

	/** The write may be the note of a payment, which must survive if the worker is killed next. */
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testAWriteOnAnotherConnectionCommitsAtOnce(string $kind): void
	{
		$this->prepare($kind, 'production');
		self::fenced(fn () => Fenced::once('a', function (): void {
			self::add();
			self::credit();
			$this->assertSame([0, 1], $this->committed());
		}));
		$this->assertSame([1, 1], $this->committed());
	}

	public function testAStaleCallbackLeavesItsWriteAndFlagsTheId(): void
	{
		$this->prepare('pgsql', 'production');
		$stale = fn () => Fenced::once('a', fn () => [self::credit(), $this->overtake()]);
		$this->assertThrows(static fn () => self::fenced($stale), LostException::class);
		$this->assertThrows(static fn () => Once::run('a', self::credit(...)), UnfinishedException::class);
		$this->assertSame(1, $this->billing->committed());
	}

	#[TestWith(['billing', true], 'a second connection')]
	#[TestWith(['main', 'billing'], 'the default connection')]
	public function testProductionConfirmsTheLockBeforeAnUnfencedWrite(string $unfenced, bool|string $fenced): void
	{
		$this->prepare('sqlite', 'production');
		$this->collectReports();
		$run = static fn (Closure $work) => Fenced::writes('a')->fenceWrites($fenced)->expireAfter(3600)->run($work);
		$counters = static fn () => DB::connection($unfenced)->table('counters');
		$writes = [
			static fn () => $counters()->where('id', 1)->increment('n'),
			static fn () => $counters()->insert(['id' => $counters()->max('id') + 1, 'n' => 1, 'writes' => 0]),
			static fn () => Once::run(uniqid(), static fn () => $counters()->increment('n'), $unfenced),
		];
		foreach ($writes as $write) {
			$run($write);
			$sum = $counters()->sum('n');
			$stale = static fn () => $run(static fn () => [Cache::lock('a')->forceRelease(), $write()]);
			$this->assertThrows($stale, LostException::class);
			$this->assertSame($sum, $counters()->sum('n'));
		}
		$this->assertEquals(5, $sum);
		$this->assertSame(1, substr_count(file_get_contents($this->environment()['TEST_LOG']), 'which is not fenced'));
	}

	#[TestWith(['local'])]
	#[TestWith(['testing'])]
	public function testDevelopmentRefusesAllButLogsAndWhatIsAllowed(string $environment): void
	{
		$this->prepare('sqlite', $environment);
		$swallows = static fn () => Once::run('a', static fn () => rescue(self::credit(...), report: false));
		$this->assertThrows(static fn () => self::fenced(self::credit(...)), CannotFenceException::class, 'not fenced');
		$this->assertThrows($swallows, CannotFenceException::class, 'its own once()');
		$this->assertSame(0, $this->billing->committed());

		$logger = Log::build(['driver' => 'monolog', 'handler' => \Monolog\Handler\TestHandler::class]);
		$logger->getLogger()->pushProcessor(static fn ($record) => [self::credit(), $record][1]);
		$allowed = [
			static fn () => $logger->info('Charged'),
			static fn () => Unfenced::run(self::credit(...)),
			static fn () => Once::run(uniqid(), self::credit(...), 'billing'),
			static fn () => [DB::connection('billing')->pretend(self::credit(...)), self::billed()],
		];
		foreach ($allowed as $id => $work) {
			self::fenced(static fn () => [$work(), Fenced::once("$id", $work)]);
		}
		$checked = static fn (ScriptedJob $job) => $job->fencedTransaction(self::credit(...), connection: 'billing');
		$this->runSynchronously($checked, [Fenced::writes('a')]);
		self::fenced(static fn () => DB::connection('billing')->insert('INSERT INTO counters VALUES (3, 0, 0)'));
		config(['redislock.unfenced_tables' => ['counters']]);
		self::fenced(static fn () => Fenced::once('exempt', self::credit(...)));
		$this->assertSame(8, $this->billing->committed());
	}

	#[TestWith([''])]
	#[TestWith(['NO_BACKSLASH_ESCAPES'])]
	public function testAQuotedTextDoesNotChangeTheJudgement(string $mode): void
	{
		$this->useDatabase('mysql', ['modes' => [$mode], 'options' => [PDO::ATTR_EMULATE_PREPARES => true]]);
		$db = DB::connection('second');
		$read = fn () => $db->select("SELECT {$db->escape('C:\\')}, {$db->escape('late; delete it')}");
		$this->assertTrue(Once::run('a', $read));

		// With PCRE's JIT, it takes so many escapes to reach the limit.
		$write = fn () => $db->delete("DELETE FROM notes WHERE body = {$db->escape(str_repeat("a'", 1_100_000))}");
		$this->assertThrows(fn () => Once::run('b', $write), CannotFenceException::class, 'outside its transaction');
	}

	protected function tearDown(): void
	{
		unset($this->billing);
		parent::tearDown();
	}

	private function prepare(string $kind, string $environment): void
	{
		$this->useDatabase($kind);
		$this->billing = new CounterDatabase($kind);
		config(['database.connections.billing' => $this->billing->settings()]);
		$this->useEnvironment($environment);
	}

	private static function credit(): void
	{
		DB::connection('billing')->table('counters')->where('id', 1)->increment('n');
	}

	private static function billed(): int
	{
		return DB::connection('billing')->table('counters')->where('id', 1)->value('n');
	}

	private function committed(): array
	{
		return [$this->database->committed(), $this->billing->committed()];
	}
}
