<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use Closure;
use Illuminate\Database\Events\TransactionCommitting;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Writes\FencedPdo;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\StaleFenceException;
use Throwable;
use WeakReference;

/** What a fenced job sees when one of its statements or commits fails, on a PHP whose traces keep their arguments. */
final class HolderFailuresTest extends DatabaseTestCase
{
	private const DUPLICATE = 'INSERT INTO counters VALUES (1, 0, 0)';

	private const WRITE = 'UPDATE counters SET n = n + 1 WHERE id = 1';

	protected function setUp(): void
	{
		parent::setUp();
		ini_set('zend.exception_ignore_args', '0');
	}

	protected function tearDown(): void
	{
		ini_restore('zend.exception_ignore_args');
		parent::tearDown();
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testAKeptExceptionDoesNotKeepTheSession(string $kind): void
	{
		$this->useDatabase($kind);
		$failures = [
			'a write' => static fn () => DB::insert(self::DUPLICATE),
			'a read' => static fn () => DB::select('SELECT * FROM missing'),
			'a syntax error' => static fn () => DB::statement('UPDATE'),
			'exec()' => static fn () => DB::unprepared(self::DUPLICATE),
			'query()' => static fn () => DB::getPdo()->query(self::DUPLICATE),
			'a script' => static fn () => DB::unprepared('BEGIN; ' . self::DUPLICATE . '; COMMIT'),
			'a transaction' => static fn () => DB::transaction(static fn () => DB::insert(self::DUPLICATE)),
			'once()' => static fn () => Fenced::once('id', static fn () => DB::insert(self::DUPLICATE)),
			'BEGIN' => static fn () => [DB::beginTransaction(), DB::getPdo()->beginTransaction()],
			'COMMIT' => static fn () => DB::getPdo()->commit(),
			'ROLLBACK' => static fn () => DB::getPdo()->rollBack(),
		];
		$isAlive = array_map(fn (Closure $failure): bool => $this->job(function () use ($failure): bool {
			$this->assertInstanceOf(FencedPdo::class, DB::getPdo());
			$session = WeakReference::create(DB::getPdo()->inner);
			$kept = self::problemOf($failure);
			$this->assertInstanceOf(PDOException::class, $kept);
			DB::reconnect();
			return $session->get() !== null;
		}), $failures);
		$this->assertSame([], array_keys(array_filter($isAlive)));
	}

	public function testOnSqliteARetryCommitsWhileTheJobKeepsTheFirstException(): void
	{
		$this->useDatabase('sqlite');
		$attempts = 0;
		$work = function () use (&$attempts): void {
			DB::select('SELECT * FROM counters');
			if (++$attempts === 1) {
				$this->database->pdo->exec('UPDATE counters SET n = 7 WHERE id = 2');
			}
			DB::update(self::WRITE);
		};
		$this->job(static fn () => DB::transaction($work, 2));
		$this->assertSame([2, 1], [$attempts, $this->database->committed()]);
	}

	/**
	 * DB::transaction() throws the same exception if it has several attempts, and the repeated callback calls
	 * DB::rollBack(). Such a callback has to throw instead.
	 */
	#[TestWith(['by itself'])]
	#[TestWith(['after a commit on the PDO object'])]
	#[TestWith(['with a listener'])]
	public function testOnSqliteARepeatedCommitThrows(string $how): void
	{
		$this->useSqliteWithoutWaiting();
		if ($how === 'with a listener') {
			Event::listen(TransactionCommitting::class, static fn () => null);
		}
		$second = $this->job(function () use ($how): ?Throwable {
			if ($how === 'after a commit on the PDO object') {
				DB::getPdo()->beginTransaction();
				DB::getPdo()->commit();
			}
			DB::beginTransaction();
			DB::update(self::WRITE);
			$this->assertStringContainsString('locked', $this->whileSomebodyReads(DB::commit(...))->getMessage());
			return self::problemOf(DB::commit(...));
		});
		$this->assertInstanceOf(NotInTransactionException::class, $second);
		$this->assertStringContainsString('repeat the whole transaction', $second->getMessage());
		$this->job(static fn () => DB::transaction(static fn () => DB::update(self::WRITE)));
		$this->assertSame(1, $this->database->committed());
	}

	public function testOnSqliteACommitThatFailsInACallbackDoesNotFailTheOuterCommit(): void
	{
		$this->useSqliteWithoutWaiting();
		$inner = static fn () => DB::transaction(static fn () => DB::update(self::WRITE));
		$this->job(fn () => DB::transaction(function () use ($inner): void {
			DB::update(self::WRITE);
			DB::afterCommit(fn () => $this->assertNotNull($this->whileSomebodyReads($inner)));
		}));
		$this->assertSame(1, $this->database->committed());
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testErrorInfoDescribesTheJobsOwnStatement(string $kind): void
	{
		$this->useDatabase($kind);
		$job = static function (): array {
			$pdo = DB::getPdo();
			$pdo->setAttribute(PDO::ATTR_ERRMODE, PDO::ERRMODE_SILENT);
			$seen = [];
			foreach (['exec', 'query'] as $method) {
				foreach ([self::DUPLICATE, self::WRITE] as $sql) {
					$seen[] = [$pdo->$method($sql) === false, $pdo->errorCode(), $pdo->errorInfo()];
				}
				$pdo->beginTransaction();
				$seen[] = [$pdo->$method(self::WRITE) === false, $pdo->errorCode(), $pdo->errorInfo()];
				$pdo->rollBack();
			}
			return $seen;
		};
		$control = $this->runSynchronously($job, []);
		$this->assertStringStartsWith('23', $control[0][1]);
		$this->assertSame($control, $this->job($job));
	}

	/** The script itself plays the successor, so that the takeover comes after the check at its start. */
	#[TestWith(['pgsql', false], 'pgsql')]
	#[TestWith(['pgsql', true], 'pgsql, in a transaction')]
	#[TestWith(['mysql', false], 'mysql')]
	#[TestWith(['sqlite', false], 'sqlite')]
	public function testAScriptThatCommitsIsRejectedAndTheNextJobWorks(string $kind, bool $isInTransaction): void
	{
		$this->useDatabase($kind);
		DB::unprepared('CREATE VIEW tokens AS SELECT * FROM redislock_fences');
		$takeOver = 'UPDATE tokens SET fence = ' . FenceGuard::MAX_FENCE . ' WHERE fence > 0';
		if ($kind === 'sqlite') {
			DB::unprepared('CREATE TRIGGER tokens INSTEAD OF UPDATE ON tokens BEGIN '
				. 'UPDATE redislock_fences SET fence = new.fence WHERE resource = old.resource; END');
		}
		$script = static fn () => DB::unprepared("BEGIN; $takeOver; COMMIT; BEGIN; " . self::WRITE . '; COMMIT;');
		$problem = self::problemOf(fn () => $this->job($isInTransaction ? fn () => DB::transaction($script) : $script));
		$this->assertInstanceOf(StaleFenceException::class, $problem);
		$this->assertSame(0, $this->database->committed());

		$this->job(static fn () => DB::unprepared('BEGIN; ' . self::WRITE . '; COMMIT;'), 'b');
		$this->assertSame(1, $this->database->committed());
	}

	private function useSqliteWithoutWaiting(): void
	{
		$this->useDatabase('sqlite', ['options' => [PDO::ATTR_TIMEOUT => 0]]);
		DB::purge();
		$this->database->pdo->exec('PRAGMA journal_mode = DELETE');
	}

	private function whileSomebodyReads(Closure $work): ?Throwable
	{
		$this->database->pdo->exec('BEGIN; SELECT * FROM counters');
		try {
			return self::problemOf($work);
		} finally {
			$this->database->pdo->exec('ROLLBACK');
		}
	}

	private static function problemOf(Closure $work): ?Throwable
	{
		try {
			$work();
			return null;
		} catch (Throwable $problem) {
			return $problem;
		}
	}

	private function job(Closure $work, string $lock = 'a'): mixed
	{
		return $this->runSynchronously($work, [Fenced::writes($lock)]);
	}
}
