<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use DomainException;
use Illuminate\Support\Facades\DB;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\NotInTransactionException;

final class OnceInTransactionTest extends DatabaseTestCase
{
	/** As when the server ends an idle session while the callback waits for an HTTP call, which then fails. */
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testTheCallbacksExceptionDoesNotHideALostConnection(string $kind): void
	{
		$this->useDatabase($kind);
		$write = static fn () => DB::table('counters')->where('id', 1)->increment('n');
		$fail = function () use ($kind): never {
			$id = DB::scalar($kind === 'mysql' ? 'SELECT CONNECTION_ID()' : 'SELECT pg_backend_pid()');
			$this->database->pdo->query($kind === 'mysql' ? "KILL $id" : "SELECT pg_terminate_backend($id)");
			$this->until(fn () => [] === $this->column($kind === 'mysql'
				? "SELECT id FROM information_schema.processlist WHERE id = $id"
				: "SELECT pid FROM pg_stat_activity WHERE pid = $id"));
			throw new DomainException();
		};
		$job = static fn () => DB::transaction(static function () use ($write, $fail): void {
			Fenced::once('1', $write);
			try {
				Fenced::once('2', $fail);
			} catch (DomainException) {
			}
		});
		try {
			$this->runSynchronously($job, [Fenced::writes('a')]);
			$this->fail("The job has succeeded with {$this->database->committed()} writes");
		} catch (PDOException | NotInTransactionException) {
		}
		$this->assertTrue($this->runSynchronously(static fn () => Fenced::once('1', $write), [Fenced::writes('a')]));
		$this->assertSame([1, 0], [$this->database->committed(), DB::transactionLevel()]);
	}

	#[TestWith([true], 'mysql, in a fenced job')]
	#[TestWith([false], 'mysql, without a lock')]
	public function testItExplainsThatTruncateHasEndedTheCallersTransaction(bool $isFenced): void
	{
		$this->useDatabase('mysql');
		$write = static fn () => DB::table('counters')->where('id', 1)->increment('n');
		$once = fn () => $isFenced
			? $this->runSynchronously(static fn () => Fenced::once('1', $write), [Fenced::writes('a')])
			: Once::run('1', $write);
		DB::beginTransaction();
		DB::table('notes')->truncate();
		$this->assertThrows($once, NotInTransactionException::class, 'TRUNCATE');
		DB::rollBack();
		$this->assertSame([0, 0], [$this->database->committed(), DB::transactionLevel()]);
		$this->assertTrue($once());
		$this->assertSame(1, $this->database->committed());
	}

	/** A reply with an error does not say whether a transaction is open. */
	#[TestWith(['SELECT * FROM missing'], 'mysql, a missing table')]
	#[TestWith(['SELECT (SELECT id FROM counters UNION SELECT 0) FROM counters'], 'mysql, a failed result')]
	#[TestWith(['INSERT INTO counters (id) VALUES (1)'], 'mysql, a duplicate')]
	public function testAnOpenTransactionIsRecognizedWithoutAQueryAfterAnError(string $sql): void
	{
		$this->useDatabase('mysql');
		$sent = static fn (): int => (int) DB::selectOne("SHOW SESSION STATUS LIKE 'Questions'")->Value;
		Once::run('first', static fn () => null);
		DB::beginTransaction();
		$this->assertThrows(static fn () => DB::select($sql), PDOException::class);
		$this->assertTrue(Once::run('1', static fn () => null));

		$atSavepoint = null;
		DB::beforeStartingTransaction(static function () use (&$atSavepoint, $sent): void {
			$atSavepoint = $sent();
		});
		$before = $sent();
		Once::run('2', static fn () => null);
		$this->assertSame($before + 1, $atSavepoint, 'only the count itself is sent');
		DB::commit();
	}
}
