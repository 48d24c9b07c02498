<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Closure;
use Exception;
use Fiber;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Schema;
use Illuminate\Testing\LoggedExceptionCollection;
use InvalidArgumentException;
use LogicException;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Pdo\Unfenced;
use Throwable;

/** Fenced::fenceWrites() in jobs as people write them. */
final class FencedWritesTest extends DatabaseTestCase
{
	private bool $isOn = true;

	private bool $mayOvertake = true;

	/** The data when the successor claimed. */
	private ?array $overtakenAt = null;

	public static function databases(): array
	{
		return [
			'pgsql' => ['pgsql', []],
			'pgbouncer' => ['pgbouncer', []],
			'mysql' => ['mysql', []],
			'mysql, single statements' => ['mysql', ['options' => [PDO::MYSQL_ATTR_MULTI_STATEMENTS => false]]],
			'sqlite' => ['sqlite', ['busy_timeout' => 20_000]],
		];
	}

	/** Each case runs without the switch, with it, and overtaken where it calls late(). */
	#[DataProvider('databases')]
	public function testTheSwitchChangesNothingButRefusesLateWrites(string $kind, array $settings): void
	{
		$this->useDatabase($kind, $settings);
		config(['redislock.fence_connections' => ['main', 'second']]);
		foreach (array_filter($this->cases($kind, hasScripts: !isset($settings['options']))) as $name => $case) {
			$outcomes = [];
			foreach (['off', 'on', 'late'] as $pass) {
				[$this->isOn, $this->mayOvertake, $this->overtakenAt] = [$pass !== 'off', $pass === 'late', null];
				// Deleted keys would make InnoDB lock gaps, and two connections of one job wait for each other.
				$this->database->pdo->exec($kind === 'mysql' ? 'TRUNCATE notes' : 'DELETE FROM notes');
				$this->database->pdo->exec('UPDATE counters SET n = 0');
				$problem = $this->thrownBy(function () use ($case, $pass, &$outcomes): void {
					$outcomes[$pass] = [json_encode($this->job($case)), $this->data()];
				});
				if ($this->overtakenAt === null) {
					$this->assertSame('', (string) $problem, "$name, $pass");
				} else {
					$this->assertInstanceOf(StaleFenceException::class, $problem, "$name: $problem");
					$this->assertSame($this->overtakenAt, $this->data(), $name);
				}
				$expected = $this->data();
				$expected['notes'][] = 'z next';
				$this->job(fn () => DB::transaction(fn () => $this->note('z next')));
				$this->assertSame($expected, $this->data(), "the job after $name, $pass");
				$this->assertContains(DB::getPdo()::class, [PDO::class, 'Pdo\Pgsql', 'Pdo\Mysql', 'Pdo\Sqlite']);
			}
			$this->assertSame($outcomes['off'], $outcomes['on'], $name);
		}
	}

	private function cases(string $kind, bool $hasScripts): array
	{
		[$late, $note, $pdo] = [$this->late(...), $this->note(...), $this->database->pdo];
		[$pg, $my, $server] = [$this->database->driver === 'pgsql', $kind === 'mysql', $kind !== 'sqlite'];
		$returning = !$my || str_contains($pdo->getAttribute(PDO::ATTR_SERVER_VERSION), 'MariaDB');
		if ($server) {
			$pdo->exec($pg
				? "CREATE PROCEDURE take_note() LANGUAGE plpgsql"
					. " AS 'BEGIN INSERT INTO notes VALUES (0, 1); COMMIT; END'"
				: 'CREATE PROCEDURE take_note() BEGIN INSERT INTO notes (body) VALUES (1); SELECT 1; END');
		}
		$isolated = static fn (string $mode, Closure $work) => $pg
			? DB::transaction(fn () => [DB::statement("SET TRANSACTION $mode"), $work()])
			: [DB::unprepared("SET TRANSACTION $mode"), DB::transaction($work)];
		// Only one transaction writes on SQLite, so nobody can overtake a job that has begun to.
		$lateAfterWrite = $server ? $late : static fn () => null;
		$newest = static fn () => DB::table('notes')->max('id');
		$increment = static fn () => Counter::query()->increment('n');
		$insert = "INSERT INTO notes (body) VALUES ('x'), ('y')";
		return [
			'save' => fn () => [$row = Counter::find(1), $late(), $row->n++, $row->save()][3],
			'update' => fn () => [$late(), DB::table('counters')->update(['n' => 3])],
			'upsert' => fn () =>
				[$late(), DB::table('counters')->upsert(['id' => 1, 'n' => 4, 'writes' => 0], 'id', ['n'])],
			'delete' => fn () => [$note(), $late(), DB::table('notes')->delete()],
			'insertGetId' => fn () => [$late(), DB::table('notes')->insertGetId(['body' => 'x']) === $newest()],
			'lastInsertId' => fn () => [$late(), $note(), DB::getPdo()->lastInsertId() == $newest()],
			'LAST_INSERT_ID()' => !$my ? null
				: fn () => [$note(), $increment(), DB::scalar('SELECT LAST_INSERT_ID()') == $newest()],
			'ROW_COUNT() in a transaction' => !$my ? null : fn () => DB::transaction(
				fn () => [DB::unprepared($insert), DB::getPdo()->query('SELECT ROW_COUNT()')->fetch()],
			),
			'RETURNING' => !$returning ? null : fn () => [$late(), DB::select("/* c */ $insert RETURNING body")],
			'RETURNING, raw' => !$returning ? null
				: fn () => [$late(), DB::getPdo()->query("$insert RETURNING body")->fetchColumn()],
			'RETURNING, iterated' => !$returning ? null
				: fn () => [$late(), iterator_to_array(DB::getPdo()->query("$insert RETURNING body", PDO::FETCH_NUM))],
			'writing CTE' => !$pg ? null
				: fn () => [$late(), DB::select('WITH u AS (UPDATE counters SET n = 1 RETURNING n) SELECT * FROM u')],
			'CALL' => !$server ? null : fn () => [$late(), DB::select('CALL take_note()')],
			'script' => !$hasScripts ? null : fn () =>
				[$late(), DB::unprepared('DELETE FROM notes; UPDATE counters SET n = 1')],
			'script after SET' => !$server || !$hasScripts ? null : fn () => [
				$late(),
				DB::unprepared(($pg ? "SET application_name = 'x'" : 'SET @x = 1') . '; UPDATE counters SET n = 1'),
			],
			'DDL' => fn () => [$late(), Schema::create('t', fn ($table) => $table->id()), Schema::drop('t'), $note()],
			'DDL in a transaction' => $my ? null
				: fn () => DB::transaction(fn () => [$note(), $lateAfterWrite(), Schema::dropIfExists('extra')]),
			'truncate' => fn () => [$note(), $late(), DB::table('notes')->truncate()],
			'VACUUM' => $my ? null : fn () => DB::statement($pg ? 'VACUUM notes' : 'VACUUM'),
			'CONCURRENTLY' => !$pg ? null
				: fn () => array_map(DB::statement(...), ['CREATE INDEX CONCURRENTLY i ON notes (id)', 'DROP INDEX i']),
			'idle limit' => !$server ? null : fn () => [
				$note(),
				DB::scalar($pg ? 'SHOW idle_in_transaction_session_timeout' : 'SELECT @@wait_timeout'),
			],
			'COPY' => !$pg ? null : fn () => [$late(), DB::getPdo()->pgsqlCopyFromArray('notes', ["999999\tx\t1"])],
			'caught violation' => fn () => [$note(), rescue($note, report: false), $late(), $note('y')],
			'transaction' => fn () => DB::transaction(fn () => [$late(), $note()]),
			'overtaken before the commit' => fn () => DB::transaction(fn () => [$note(), $lateAfterWrite()]),
			'manual transaction' => fn () => [DB::beginTransaction(), $note(), $lateAfterWrite(), DB::commit()],
			'BEGIN and COMMIT as SQL' => fn () =>
				[DB::unprepared('BEGIN'), $note(), $lateAfterWrite(), DB::unprepared('COMMIT')],
			'savepoints' => fn () => DB::transaction(fn () => [
				rescue(fn () => DB::transaction(fn () => [$note(), throw new Exception()]), report: false),
				$lateAfterWrite(),
				DB::transaction(fn () => $note('y')),
			]),
			'afterCommit of a refused commit' => fn () => DB::transaction(
				fn () => [DB::afterCommit(fn () => Unfenced::run(fn () => $note('after'))), $note(), $lateAfterWrite()],
			),
			'write in afterCommit' => fn () =>
				DB::transaction(fn () => [$note(), DB::afterCommit(fn () => [$late(), $note('y')])]),
			'READ ONLY' => !$server ? null : fn () => $isolated('READ ONLY', fn () => Counter::count()),
			'READ ONLY holds' => !$server ? null
				: fn () => rescue(fn () => $isolated('READ ONLY', $note), 'refused', report: false),
			...array_map(
				fn ($level) => !$server ? null
					: fn () => $isolated("ISOLATION LEVEL $level", fn () => [Counter::count(), $late(), $note()]),
				array_combine($levels = ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'], $levels),
			),
			'reconnect' => fn () => [$note(), (bool) DB::reconnect(), $late(), $note('y')],
			'disconnect' => fn () => [$note(), DB::disconnect(), $late(), $note('y')],
			'purge' => fn () => [$note(), DB::purge(), $late(), $note('y')],
			'ended by the server' => !$server || $kind === 'pgbouncer' ? null : fn () => [
				$pdo->exec($pg
					? 'SELECT pg_terminate_backend(' . DB::scalar('SELECT pg_backend_pid()') . ', 60000)'
					: 'KILL ' . DB::scalar('SELECT CONNECTION_ID()')),
				$late(),
				$note(),
			],
			'::read without a replica' => fn () => [$late(), $note('x', 'main::read')],
			'second connection' => fn () => [$late(), $note('x', 'second')],
			'::write connection' => fn () => [$late(), $note('x', 'main::write')],
			'second connection in a transaction' => !$server ? null
				: fn () => DB::transaction(fn () => [$note(), $note('y', 'second'), $late()]),
			'second connection in REPEATABLE READ' => !$server ? null
				: fn () => $isolated('ISOLATION LEVEL REPEATABLE READ', fn () => [$note(), $note('y', 'second')]),
			'swallowed refusal' => fn () => rescue(fn () => [$late(), $note()], report: false),
			'write in catch' => fn () => rescue(fn () => [$late(), $note()], fn () => $note('failed'), report: false),
			'nested job without a lock' => fn () => $this->runSynchronously(fn () => [$late(), $note()], []),
			'nested job, outer lock lost' => fn () => $this->job(fn () => [$late(), $note()], 'b'),
			'nested job, inner lock lost' => fn () => $this->job(fn () => [$note(), $late('b'), $note('y')], 'b'),
			'nested job in a transaction' => fn () =>
				DB::transaction(fn () => [$this->job(fn () => $note(), 'b'), $lateAfterWrite()]),
			'semaphore inside' => fn () =>
				$this->runSynchronously(fn () => [$late(), $note()], [(new Fenced('s'))->atMost(2)]),
			'cursor' => fn () =>
				Counter::cursor()->each(fn ($row) => [$row->increment('n'), $lateAfterWrite()])->count(),
			'chunks' => fn () => Counter::chunkById(1, fn ($rows) => [$rows[0]->increment('n'), $late()]),
			'raw PDO' => fn () => [$late(), DB::getPdo()->exec('UPDATE counters SET n = 1')],
			'statement run twice' => fn () => [
				$update = DB::getPdo()->prepare('UPDATE counters SET n = ?'),
				$update->execute([1]),
				$late(),
				$update->execute([2]),
			][3],
			'fiber' => fn () => (new Fiber(fn () => [$late(), $note()]))->start(),
			'fencedTransaction' => fn ($job) => [$late(), $job->fencedTransaction(fn () => $note())],
			'after fencedTransaction' => fn ($job) => [$job->fencedTransaction(fn () => $note()), $late(), $note('y')],
		];
	}

	#[TestWith(['LOCK TABLES notes WRITE'], 'mysql, LOCK TABLES')]
	#[TestWith(['SET autocommit = 0'], 'mysql, autocommit')]
	#[TestWith(['SELECT ROW_COUNT()'], 'mysql, ROW_COUNT()')]
	#[TestWith(['SHOW WARNINGS'], 'mysql, warnings')]
	public function testWhatMySqlCannotFenceIsRefusedByName(string $sql): void
	{
		$this->useDatabase('mysql');
		$problem = $this->thrownBy(fn () => $this->job(fn () => [$this->note(), DB::select($sql)]));
		$this->assertInstanceOf(CannotFenceException::class, $problem?->getPrevious());
		$this->assertStringContainsString('transaction', $problem->getPrevious()->getMessage());
	}

	#[TestWith(['mysql'], 'mysql')]
	public function testARefusedDumpNamesTheOptionOfMysqldump(string $kind): void
	{
		$this->useDatabase($kind);
		$dump = "LOCK TABLES `notes` WRITE;\nINSERT INTO `notes` (body) VALUES ('x');\nUNLOCK TABLES;\n";
		$problem = $this->thrownBy(fn () => $this->job(fn () => DB::unprepared($dump)));
		$this->assertStringContainsString('--skip-add-locks', (string) $problem?->getMessage());
	}

	public function testARefusedStatementClassNamesTheAlternative(): void
	{
		$class = (new class extends \PDOStatement {
		})::class;
		$this->useDatabase('sqlite', ['options' => [PDO::ATTR_STATEMENT_CLASS => [$class]]]);
		$problem = $this->thrownBy(fn () => $this->job(fn () => $this->note()));
		$this->assertStringContainsString('fencedTransaction()', (string) $problem?->getMessage());
		$this->assertStringContainsString('fenceWrites(false)', $problem->getMessage());
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testAnOvertakenJobCanStillUseItsQueueItsCacheAndUnfencedWrites(string $kind): void
	{
		$this->useDatabase($kind);
		config(['redislock.unfenced_tables' => ['counters']]);
		$refused = fn (Closure $then) => fn ($job) =>
			rescue(fn () => [$this->late(), $this->note()], fn ($e) => $then($job, $e), false);
		$queued = function (Closure $work): array {
			$this->overtakenAt = null;
			dispatch(new ScriptedJob($work, [(new Fenced('a'))->fenceWrites()]));
			Artisan::call('queue:work', ['--once' => true, '--sleep' => 0, '--memory' => 9999]);
			return [DB::table('jobs')->delete(), DB::table('failed_jobs')->delete() > 0];
		};
		$this->assertSame([0, true], $queued(fn () => [$this->late(), $this->note()]));
		$this->assertSame([0, true], $queued($refused(fn () => null)), 'swallowed');
		$this->assertSame([1, false], $queued($refused(fn ($job) => $job->release(9))));
		$this->assertSame([0, false], $queued($refused(fn ($job) => $job->delete())));
		$this->assertSame([0, true], $queued($refused(fn ($job, $problem) => $job->fail($problem))));
		$this->assertSame([1, true], $queued($refused(fn () => [
			Cache::store('database')->lock('l', 9)->get(fn () => Cache::store('database')->put('k', 1)),
			Queue::push(new ScriptedJob(fn () => null, [])),
			Unfenced::run(fn () => $this->note('audit')),
			$this->note('elsewhere', 'unlisted'),
			Counter::whereKey(2)->increment('n'),
		])));
		$this->assertSame(['counters' => [0, 1], 'notes' => ['audit', 'elsewhere']], $this->data());
		$this->assertSame([1, 0], [DB::table('cache')->count(), DB::table('cache_locks')->count()]);
	}

	#[Group('since-12')]
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testARefusedRollbackCallbackLeavesNothingForLaterTransactions(string $kind): void
	{
		$this->useDatabase($kind);
		config(['redislock.fence_connections' => ['main', 'second']]);
		$ran = [];
		$record = static function (string $what) use (&$ran): void {
			$ran[] = $what;
		};
		$prepare = function (?string $connection = null) use ($record): void {
			DB::afterRollBack(fn () => [$record('refunded'), $this->note('cancelled', $connection)]);
			DB::afterRollBack(fn () => [$record('cleaned up'), DB::transaction(fn () => $this->note('cleaned'))]);
			DB::afterCommit(fn () => $record('shipped'));
		};
		$fail = fn () => [$prepare(), throw new Exception('sold out')];
		$cases = [
			'a rejected commit' => fn () => DB::transaction(fn () => [$prepare(), $this->note()]),
			'an exception' => fn () => DB::transaction($fail),
			'a savepoint' => fn () => DB::transaction(fn () => DB::transaction($fail)),
			'a savepoint whose callback is rejected at once' => fn () => DB::transaction(fn () => DB::transaction(
				fn () => [$prepare('second'), throw new Exception('sold out')],
			)),
			'an open transaction' => fn () => [DB::beginTransaction(), $prepare(), $this->note('x', 'second')],
			'a callback with its own exception' => fn () => DB::transaction(fn () => [
				DB::afterRollBack(fn () => rescue($this->note(...), fn () => throw new Exception('no log'), false)),
				$fail(),
			]),
			'a connection without the fence' => fn () => DB::connection('unlisted')->transaction($fail),
			'a deadlock in a savepoint' => fn () => DB::transaction(fn () => DB::transaction(fn () => [
				DB::afterRollBack(fn () => $this->note('x', 'second')),
				$prepare(),
				throw new PDOException('deadlock detected'),
			])),
		];
		foreach ($cases as $name => $case) {
			[$ran, $this->overtakenAt] = [[], null];
			$work = fn () => [DB::select('SELECT 1'), $this->late(), $case()];
			$this->assertNotNull($this->thrownBy(fn () => $this->job($work)), $name);
			// No hook precedes the callbacks of a connection without the fence, so the first one is begun twice.
			$repeated = $name === 'a connection without the fence' ? ['refunded'] : [];
			foreach ([DB::connection(), DB::connection('unlisted')] as $db) {
				$this->thrownBy(fn () => $db->transaction(fn () => throw new Exception('a later job fails')));
				$db->transaction(fn () => null);
			}
			$this->assertSame([[...$repeated, 'refunded', 'cleaned up'], []], [$ran, $this->data()['notes']], $name);
		}
	}

	#[Group('since-12')]
	public function testARejectedJobLeavesItsCallersRollbackCallbacksAlone(): void
	{
		$this->useDatabase('pgsql');
		config(['redislock.fence_connections' => ['main', 'second']]);
		$ran = [];
		$record = static function (string $what) use (&$ran): void {
			$ran[] = $what;
		};
		$rejected = function () use ($record): void {
			$this->overtakenAt = null;
			$problem = $this->thrownBy(fn () => $this->job(fn () => [$this->late(), $this->note('x', 'second')]));
			$record(class_basename($problem));
		};
		DB::transaction(function () use ($record, $rejected): void {
			// This object has no transaction, but shares the name under which Laravel keeps the callbacks.
			DB::connection('main::write')->select('SELECT 1');
			DB::afterRollBack(fn () => $record('rolled back'));
			DB::afterCommit(fn () => $record('committed'));
			$rejected();
		});
		DB::beginTransaction();
		DB::afterRollBack($rejected);
		DB::rollBack();
		$this->assertSame(['StaleFenceException', 'committed', 'StaleFenceException'], $ran);
	}

	#[Group('since-12')]
	public function testTheRollbackCallbacksOfAHolderRunAsWithoutTheFence(): void
	{
		$this->useDatabase('sqlite');
		$ran = [];
		foreach (['off', 'on'] as $pass) {
			$this->isOn = $pass === 'on';
			$refund = function () use (&$ran, $pass): void {
				$ran[$pass][] = 'refund';
				$this->note($pass . count($ran[$pass]));
				if (count($ran[$pass]) === 1) {
					throw new Exception('the refund has failed');
				}
			};
			$problem = $this->thrownBy(fn () => $this->job(function () use ($refund): void {
				DB::beginTransaction();
				DB::afterRollBack($refund);
				DB::rollBack();
			}));
			$this->assertSame('the refund has failed', $problem?->getMessage(), $pass);
			$this->thrownBy(fn () => DB::transaction(fn () => throw new Exception('a later job fails')));
		}
		$this->assertSame($ran['off'], $ran['on']);
		$this->assertCount(2 * count($ran['on']), $this->data()['notes']);
	}

	public function testTheJobAfterARefusedOneHasAFreshSessionAndTheOldOneIsClosed(): void
	{
		$this->useDatabase('sqlite');
		$session = \WeakReference::create(DB::getPdo());
		$import = fn () => [DB::statement('PRAGMA cache_size = 7'), $this->late(), $this->note()];
		Queue::push(new ScriptedJob($import, [(new Fenced('a'))->fenceWrites()]));
		Queue::push(new ScriptedJob(fn () => DB::scalar('PRAGMA cache_size'), []));
		$this->runNextJob();
		$this->runNextJob();
		$this->assertNotContains(ScriptedJob::$result, [null, 7]);
		app(LoggedExceptionCollection::class)->splice(0);
		gc_collect_cycles();
		$this->assertNull($session->get());
	}

	public function testTheJobAfterARefusedOneCanChooseItsDatabaseAndBeginWithPdo(): void
	{
		$this->useDatabase('sqlite');
		// Not the queue's connection, which the worker's own queries reconnect.
		DB::connection('unlisted')->getPdo();
		Queue::push(new ScriptedJob(fn () => [$this->late(), $this->note()], [(new Fenced('a'))->fenceWrites()]));
		Queue::push(new ScriptedJob(function (): mixed {
			config(['database.connections.unlisted.database' => ':memory:']);
			return DB::connection('unlisted')->getPdo()->query('select count(*) from sqlite_master')->fetchColumn();
		}, []));
		$this->runNextJob();
		$this->runNextJob();
		$this->assertSame(0, ScriptedJob::$result);
	}

	/** The server ends a session that idles inside a fenced write. The job has not lost its lock. */
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAWriteThatPausesIsNotRepeatedInAnotherSession(string $kind): void
	{
		$this->useDatabase($kind);
		$other = $this->database->pdo;
		$problem = $this->thrownBy(fn () => $this->job(static function () use ($other): void {
			$pdo = DB::getPdo();
			// The other session gets the row once the server has ended this one.
			$pdo->runFenced('UPDATE', static fn () => [
				$pdo->inner->exec('UPDATE counters SET n = 1'),
				$other->exec('UPDATE counters SET n = n + 2'),
			]);
		}));
		$this->assertSame(
			'The database closed the connection during a fenced write, '
				. 'because of an outage or because the process was paused for too long. '
				. 'Allow the work to be retried, and put writes that must not be repeated in once()',
			$problem?->getMessage(),
		);
		$this->job(fn () => DB::transaction(fn () => $this->note()));
		$this->assertSame(['counters' => [2, 2], 'notes' => ['x']], $this->data());
	}

	public function testATableCalledJobsIsFencedUnlessItIsAQueue(): void
	{
		$this->useDatabase('sqlite');
		(new FenceGuard($this->database->pdo))->claim('a', FenceGuard::MAX_FENCE);
		$advertise = fn () => $this->job(fn () => DB::table('jobs')->insert(['queue' => 'Baker', 'payload' => '']));
		config(['queue.default' => 'sync']);
		$this->assertInstanceOf(StaleFenceException::class, $this->thrownBy($advertise), 'the queue is not used');
		config(['queue.connections.database.connection' => 'second']);
		Queue::connection('database');
		$this->assertInstanceOf(StaleFenceException::class, $this->thrownBy($advertise), 'it is elsewhere');
	}

	public function testASavepointThatIsTheWholeTransactionOnSqlite(): void
	{
		$this->useDatabase('sqlite');
		$statements = ['SAVEPOINT a', 'UPDATE counters SET n = 1', 'RELEASE a'];
		$work = fn () => [Counter::count(), $this->late(), array_map(DB::unprepared(...), $statements)];
		$this->assertInstanceOf(StaleFenceException::class, $this->thrownBy(fn () => $this->job($work)));
		$this->assertSame([0, 0], $this->data()['counters']);
	}

	public function testFencedTransactionOnADoubleOfTheConnection(): void
	{
		DB::swap(new class {
			public function connection(): object
			{
				return $this;
			}

			public function transaction(): string
			{
				return 'double';
			}
		});
		$job = (new ScriptedJob(fn () => null, [new Fenced('a')]))->withFence();
		try {
			$this->assertSame('double', $job->fencedTransaction(fn () => null));
		} finally {
			$this->refreshApplication();
		}
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testInTheTransactionOfACaller(string $kind): void
	{
		$this->useDatabase($kind);
		DB::beginTransaction();
		$this->job(fn () => $this->note());
		$twoNotes = fn () => [$this->note('y'), DB::afterCommit(fn () => $this->note('z'))];
		$this->job(fn ($job) => $job->fencedTransaction($twoNotes));
		$this->assertSame([1, []], [DB::transactionLevel(), $this->data()['notes']]);
		DB::commit();
		$this->assertSame(['x', 'y', 'z'], $this->data()['notes']);

		// The refusal leaves the caller's transaction usable.
		(new FenceGuard($this->database->pdo))->claim('a', FenceGuard::MAX_FENCE);
		DB::transaction(function (): void {
			$this->note('caller');
			$problem = $this->thrownBy(fn () => $this->job(fn () => $this->note('late')));
			$this->assertInstanceOf(StaleFenceException::class, $problem);
		});
		$this->assertSame(['caller', 'x', 'y', 'z'], $this->data()['notes']);
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testACommitThatTheJobLeavesToOthersOrMakesEarlyIsChecked(string $kind): void
	{
		$this->useDatabase($kind);
		$this->job(fn () => [DB::beginTransaction(), $this->note(), $this->late()]);
		$this->assertInstanceOf(StaleFenceException::class, $this->thrownBy(DB::commit(...)));

		foreach ([DB::commit(...), fn () => DB::unprepared('COMMIT'), DB::table('cache')->truncate(...)] as $commit) {
			[$this->isOn, $this->overtakenAt] = [false, null];
			$early = fn () => [$this->note(), $this->late(), $commit()];
			$problem = $this->thrownBy(fn () => $this->job(fn ($job) => $job->fencedTransaction($early)));
			$this->assertInstanceOf(StaleFenceException::class, $problem?->getPrevious() ?? $problem);
			$this->assertSame([0, []], [DB::transactionLevel(), $this->data()['notes']]);
		}
	}

	public function testFencedTransactionsOfAJobThatGoesThroughSchemas(): void
	{
		$this->useDatabase('pgsql');
		DB::statement('CREATE SCHEMA tenant');
		\RedisLock\Pdo\Schema::create(DB::getPdo(), 'tenant.redislock_fences');
		$this->isOn = false;
		$problem = $this->thrownBy(fn () => $this->job(function (ScriptedJob $job): void {
			$job->fencedTransaction(fn () => [$this->note(), DB::statement('SET LOCAL search_path TO nowhere')]);
			DB::statement('SET search_path TO tenant, public');
			$job->fencedTransaction(fn () => $this->note('y'));
			DB::statement('SET search_path TO public');
			$this->late();
			$job->fencedTransaction(fn () => $this->fail('the callback of an overtaken job runs'));
		}));
		$this->assertInstanceOf(StaleFenceException::class, $problem);
		$this->assertSame(['x', 'y'], $this->data()['notes']);
	}

	public function testReadsSkipTheReplicaOnlyWhileTheJobRuns(): void
	{
		$this->useDatabase('sqlite', ['read' => ['database' => (new CounterDatabase('sqlite'))->name], 'write' => []]);
		Counter::whereKey(1)->update(['n' => 5]);
		$read = static fn () => Counter::find(1)->n;
		$this->assertSame([5, 0], [$this->job($read), $read()]);
		$this->assertSame([5, 0], [$this->job(fn () => [DB::reconnect(), $read()][1]), $read()]);
		$this->assertSame([5, 0], [$this->job(fn () => [DB::purge(), $read()][1]), $read()]);
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testWithoutTheSwitchAJobHasItsOwnPdoAndNoOtherQuery(string $kind): void
	{
		$this->useDatabase($kind);
		[$own, $this->isOn] = [DB::getPdo(), false];
		$this->assertSame($own, $this->job(fn () => [$this->note(), DB::getPdo()][1]));
		$this->assertSame([0], $this->column('SELECT MAX(fence) FROM redislock_fences'));
		$this->assertSame([$own, $own, $own], $this->job(fn ($job) => [
			$job->fencedTransaction(fn () => DB::getPdo()),
			$job->fencedTransaction(function () use ($own): PDO {
				DB::afterCommit(fn () => $this->assertSame($own, DB::getPdo()));
				return DB::getPdo();
			}),
			DB::getPdo(),
		]));
	}

	public function testAJobThatUsesNoDatabaseOpensNone(): void
	{
		config(['database.connections.pgsql.host' => '/nowhere']);
		DB::connection();
		$this->assertSame('done', $this->job(fn () => 'done'));
		$this->assertInstanceOf(Closure::class, DB::getRawPdo());
	}

	public function testPersistentConnectionsAndTablePrefixes(): void
	{
		$this->useDatabase('sqlite', ['prefix' => 'shop_', 'options' => [PDO::ATTR_PERSISTENT => true]]);
		$this->database->pdo->exec('ALTER TABLE redislock_fences RENAME TO shop_redislock_fences');
		$this->job(fn () => $this->note());
		$this->database->pdo->exec('UPDATE shop_redislock_fences SET fence = fence * 2');
		$cacheThenNote = fn () => [Cache::store('database')->put('k', 1), $this->note('y')];
		$this->assertInstanceOf(StaleFenceException::class, $this->thrownBy(fn () => $this->job($cacheThenNote)));
		$this->assertSame(['x'], $this->column('SELECT body FROM shop_notes'));
		$this->assertSame(1, Cache::store('database')->get('k'));

		$this->database->pdo->exec('CREATE TABLE redislock_fences (resource BLOB PRIMARY KEY, fence INT, checks INT)');
		DB::setTablePrefix('');
		$switchThenNote = fn () => [Counter::count(), DB::setTablePrefix('shop_'), $this->note('y')];
		$this->assertInstanceOf(StaleFenceException::class, $this->thrownBy(fn () => $this->job($switchThenNote)));
	}

	public function testTheDefaultAndItsOverrides(): void
	{
		$this->useDatabase('sqlite');
		(new FenceGuard($this->database->pdo))->claim('a', FenceGuard::MAX_FENCE);
		$outcome = fn (Fenced $fenced, string $on = 'main') => get_debug_type(
			$this->thrownBy(fn () => $this->runSynchronously(fn () => $this->note(uniqid(), $on), [$fenced])),
		);
		$this->assertSame('null', $outcome((new Fenced('a'))->fenceWrites('second')));
		$this->assertSame(StaleFenceException::class, $outcome((new Fenced('a'))->fenceWrites('second'), 'second'));
		$this->assertSame(InvalidArgumentException::class, $outcome((new Fenced('a'))->fenceWrites('secnod')));
		$this->assertSame(LogicException::class, $outcome((new Fenced('a'))->fenceWrites()->atMost(2)));
		$this->assertSame(StaleFenceException::class, $outcome(new Fenced('a')));
		$this->assertSame('null', $outcome((new Fenced('a'))->fenceWrites(false)));
		$this->assertSame('null', $outcome((new Fenced('a'))->atMost(2)));
		$this->assertStringNotContainsString('fenceWrites', serialize(new Fenced('a')), 'workers of 1.1 can read it');
	}

	#[TestWith(['pgsql', false], 'pgsql')]
	#[TestWith(['mysql', false], 'mysql')]
	#[TestWith(['pgsql', true], 'pgsql, own rows')]
	#[TestWith(['mysql', true], 'mysql, own rows')]
	public function testTenantsWithTheirOwnPrefixes(string $kind, bool $byPrefix): void
	{
		$this->useDatabase($kind);
		$tenant = function (string $name, Closure $work): mixed {
			Cache::getStore()->setPrefix("$this->id:$name:");
			return $this->job($work);
		};
		$interleaved = fn () => $tenant('a', fn ($job) => [
			Unfenced::run(fn () => $tenant('b', fn () => $this->note(uniqid()))),
			$this->note(uniqid()),
			$job->fencedTransaction(fn () => $this->note(uniqid())),
		]);
		config(['redislock.fence_by_prefix' => $byPrefix]);
		$this->assertNull($this->thrownBy($interleaved));

		$sameTenant = fn () => $tenant('a', fn () => [
			Cache::lock('a')->forceRelease(),
			Unfenced::run(fn () => $tenant('a', fn () => $this->note(uniqid()))),
			$this->note('late'),
		]);
		$this->assertInstanceOf(StaleFenceException::class, $this->thrownBy($sameTenant));
		(new FenceGuard($this->database->pdo))->claim('a', FenceGuard::MAX_FENCE);
		$this->assertInstanceOf(StaleFenceException::class, $this->thrownBy($interleaved), 'the row from before');
		$this->assertNotContains('late', $this->data()['notes']);
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testAnEmptyTableAMissingOneAndTheCleanUp(string $kind): void
	{
		$this->useDatabase($kind);
		DB::table('redislock_fences')->delete();
		$this->job(fn ($job) => [$this->note(), $job->fencedTransaction(fn () => $this->note('y'))]);
		(new FenceGuard($this->database->pdo))->claim('old', (time() - 10 * 86400) * 1_000_000);
		foreach ([[[], 0], [['--days' => 9], 1]] as [$options, $deleted]) {
			$this->assertSame(0, Artisan::call('redislock:clean-up', $options));
			$this->assertSame("main: $deleted deleted\n", Artisan::output());
		}
		Schema::drop('redislock_fences');
		$this->expectExceptionMessage('run php artisan redislock:install');
		$this->job(fn () => $this->note('z'));
	}

	public function testDoctorNamesAMissingTable(): void
	{
		$doctor = $this->phpProcess('-r', Process::EVALUATE, <<<'CODE'
			config(['database.default' => 'sqlite', 'redislock.fence_connections' => ['sqlite']]);
			exit(Artisan::call('redislock', ['arguments' => ['doctor', '--json']]));
			CODE);
		$this->assertSame(1, $doctor->wait(), $doctor->output());
		$this->assertStringContainsString('fence-table-missing', $doctor->output());
	}

	private function job(Closure $work, string $lock = 'a'): mixed
	{
		return $this->runSynchronously($work, [(new Fenced($lock))->fenceWrites($this->isOn)]);
	}

	private function note(string $body = 'x', ?string $connection = null): bool
	{
		return DB::connection($connection)->table('notes')->insert(['body' => $body]);
	}

	/** A successor claims the fence here, and the job's lease knows nothing of it. */
	private function late(string $lock = 'a'): void
	{
		if ($this->mayOvertake && $this->overtakenAt === null) {
			$fence = $this->store()->client()->inspect($lock)['fence'];
			(new FenceGuard($this->database->pdo))->claim($lock, $fence + 1);
			$this->overtakenAt = $this->data();
		}
	}

	private function data(): array
	{
		return [
			'counters' => $this->column('SELECT n FROM counters ORDER BY id'),
			'notes' => $this->column('SELECT body FROM notes ORDER BY body'),
		];
	}

	private function thrownBy(Closure $work): ?Throwable
	{
		try {
			$work();
			return null;
		} catch (Throwable $problem) {
			// The tests' environment keeps each logged exception, and its trace holds a connection.
			app(LoggedExceptionCollection::class)->splice(0);
			return $problem;
		}
	}
}
