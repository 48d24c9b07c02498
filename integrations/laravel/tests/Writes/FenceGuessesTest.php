<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use Closure;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use PDO;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;

/** What Laravel's wrapper infers about a connection, apart from the set-ups of PromiseTest. */
final class FenceGuessesTest extends DatabaseTestCase
{
	public function testTheQueuesTableIsOnlyExemptOnTheQueuesConnection(): void
	{
		$this->useDatabase('sqlite');
		Queue::size();
		DB::table('jobs')->insert(['queue' => 'gardener wanted', 'payload' => '']);
		$this->assertRejected(function (): void {
			DB::connection('second')->table('counters')->first();
			$this->takeOver();
			DB::connection('second')->table('jobs')->delete();
		}, Fenced::writes('a')->fenceWrites(['main', 'second']));
		$this->assertSame(['gardener wanted'], $this->column('SELECT queue FROM jobs'));
	}

	public function testTurningAutocommitOnIsACommitOnMysql(): void
	{
		$this->useDatabase('mysql');
		$this->assertRejected(function (): void {
			DB::table('counters')->first();
			DB::getPdo()->setAttribute(PDO::ATTR_AUTOCOMMIT, false);
			DB::table('counters')->increment('n');
			$this->takeOver();
			DB::getPdo()->setAttribute(PDO::ATTR_AUTOCOMMIT, true);
		}, Fenced::writes('a'));
		$this->assertSame(0, $this->database->committed());
	}

	public function testAProcedureThatCommitsMayReturnRowsWithoutAutocommitOnMysql(): void
	{
		$this->useDatabase('mysql', ['options' => [PDO::ATTR_AUTOCOMMIT => false]]);
		$this->database->pdo->exec('CREATE PROCEDURE bill() BEGIN UPDATE counters SET n = 1; COMMIT; SELECT 7 n; END');
		$rows = $this->runSynchronously(static fn () => DB::select('CALL bill()'), [Fenced::writes('a')]);
		$this->assertEquals([7, 1], [$rows[0]->n, $this->database->committed()]);
	}

	public function testARejectedCommitDoesNotFailTheNextJobWithoutAutocommitOnMysql(): void
	{
		$this->useDatabase('mysql');
		DB::unprepared('SET autocommit = 0');
		$this->assertRejected(function (): void {
			DB::table('counters')->increment('n');
			$this->takeOver();
			DB::unprepared('COMMIT');
		}, Fenced::writes('a'));
		$next = static fn () => [DB::table('counters')->increment('n'), DB::unprepared('COMMIT')];
		$this->runSynchronously($next, [Fenced::writes('b')]);
		$this->assertSame(1, $this->database->committed());
	}

	#[TestWith(['redislock:clean-up'])]
	#[TestWith(['redislock:once old --forget --force'])]
	public function testACommandCommitsWithoutAutocommitOnMysql(string $command): void
	{
		$this->useDatabase('mysql');
		$guard = new FenceGuard($this->database->pdo);
		$guard->once('a', strtotime('-100 days') * 1_000_000, 'old', static fn () => null);
		$guard->claim('a', $now = time() * 1_000_000);
		DB::unprepared('SET autocommit = 0');
		$this->artisan($command)->assertSuccessful()->run();
		$this->assertFalse(DB::getPdo()->inTransaction());
		$this->assertTrue($guard->once('a', $now, 'old', static fn () => null));
	}

	/** The error ends the transaction, and PDO goes on reporting it. */
	public function testAWriteAfterASilentDeadlockIsCheckedOnMysql(): void
	{
		$this->useDatabase('mysql', ['options' => [PDO::ATTR_ERRMODE => PDO::ERRMODE_SILENT]]);
		$this->assertRejected(function (): void {
			DB::getPdo()->beginTransaction();
			DB::update('UPDATE counters SET n = 1 WHERE id = 1');
			$rival = $this->startRival();
			$this->assertFalse(DB::statement('UPDATE counters SET n = 1 WHERE id = 2'));
			$this->assertSame(0, proc_close($rival));
			$this->takeOver();
			DB::insert("INSERT INTO notes (body) VALUES ('stale')");
		}, Fenced::writes('a'));
		$this->assertSame([], $this->column("SELECT body FROM notes WHERE body = 'stale'"));
	}

	#[TestWith(['pgsql', '7f3_'])]
	#[TestWith(['mysql', 'my-shop_'])]
	public function testAnInstallersTablePrefix(string $kind, string $prefix): void
	{
		$this->useDatabase($kind, ['prefix' => $prefix]);
		Schema::create($this->database->pdo, "{$prefix}redislock_fences");
		$write = static fn () => Fenced::once('id', static fn () => DB::table('notes')->insert(['body' => 'one']));
		$this->runSynchronously($write, [Fenced::writes('a')]);
		$this->runSynchronously($write, [Fenced::writes('a')]);
		$this->assertSame(1, DB::table('notes')->count());
	}

	/** It has written more than the job, holds row 2, and waits for row 1. So the server rolls the job back. */
	private function startRival(): mixed
	{
		$sql = "BEGIN; INSERT INTO notes (body) VALUES ('a'), ('b'), ('c'), ('d'), ('e'), ('f'); "
			. 'UPDATE counters SET n = 2 WHERE id = 2; UPDATE counters SET n = 2 WHERE id = 1; ROLLBACK';
		$client = ['mariadb', '--no-defaults', "--socket={$this->database->socket()}", '--user=root'];
		$rival = proc_open([...$client, "--execute=$sql", $this->database->name], [], $pipes);
		wait_until($this->database->isBlocked(...), 'the rival waits for the job');
		return $rival;
	}

	private function takeOver(): void
	{
		(new FenceGuard($this->database->pdo))->claim('a', FenceGuard::MAX_FENCE);
	}

	private function assertRejected(Closure $job, Fenced $middleware): void
	{
		$this->assertThrows(fn () => $this->runSynchronously($job, [$middleware]), StaleFenceException::class);
	}
}
