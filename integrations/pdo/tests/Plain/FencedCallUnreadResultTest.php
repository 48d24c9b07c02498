<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Plain;

use DomainException;
use mysqli;
use mysqli_sql_exception;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\Tests\Support\Db;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;

/** MySQL takes no statement while a result is unread, so once() cannot roll back to its savepoint. */
final class FencedCallUnreadResultTest extends FencedCallTestCase
{
	private Db $db;

	private mysqli|PDO $native;

	protected function tearDown(): void
	{
		unset($this->db, $this->native);
		parent::tearDown();
	}

	#[TestWith(['pdo'], 'mysql, PDO')]
	#[TestWith(['mysqli'], 'mysql, mysqli')]
	#[TestWith(['dbal-mysqli'], 'mysql, a layer')]
	public function testAOnceThatWasNotUndoneIsNeverCommitted(string $kind): void
	{
		$this->openAs($kind);
		$call = fn () => $this->fenced->run('a', $this->failAndCatch(...));
		$this->assertThrows(CannotFenceException::class, 'could not undo', $call);
		$this->assertRetryAddsTo(0);
	}

	/** A generator's transaction commits even after an exception, which also frees the generator's result. */
	#[TestWith(['mysqli'], 'mysql')]
	public function testNeitherIsThatOfAGenerator(string $kind): void
	{
		$this->openAs($kind);
		$items = function (): iterable {
			yield 1;
			$this->failWithUnreadResult($result);
		};
		$call = fn () => $this->fenced->each('a', $items(), fn () => null);
		$this->assertThrows(CannotFenceException::class, 'could not undo', $call);
		$this->assertRetryAddsTo(0);
	}

	#[TestWith(['pdo'], 'mysql')]
	public function testASurroundingOnceCanStillUndoIt(string $kind): void
	{
		$this->openAs($kind);
		$this->fenced->run('a', function (): void {
			$this->db->add(10);
			$outer = fn () => $this->fenced->once('outer', $this->failAndCatch(...));
			$this->assertThrows(CannotFenceException::class, 'could not undo', $outer);
		});
		$this->assertRetryAddsTo(10);
	}

	#[TestWith(['mysqli'], 'mysql')]
	public function testAResultFromBeforeTheCallIsNotReportedAsATransaction(string $kind): void
	{
		$this->openAs($kind);
		$result = $this->native->query('SELECT 1 UNION SELECT 2', MYSQLI_USE_RESULT);
		$this->assertThrows(PDOException::class, 'out of sync', fn () => $this->fenced->run('a', $this->db->add(...)));
		$this->assertCount(2, $result->fetch_all());
		$this->assertRetryAddsTo(0);
	}

	#[TestWith(['mysqli'], 'mysql, mysqli')]
	#[TestWith(['codeigniter'], 'mysql, CodeIgniter')]
	public function testTheStatusAfterACallIsReadAndItsErrorIsThrown(string $kind): void
	{
		$this->open('mysql');
		$this->db = Db::open($kind, $this->server->dsn);
		$this->fenced = Fenced::on($this->db->connection, $this->redis->client());
		$this->pdo->exec('DROP PROCEDURE IF EXISTS price; DROP PROCEDURE IF EXISTS fails');
		$this->pdo->exec('CREATE PROCEDURE price() SELECT 100');
		$this->pdo->exec('CREATE PROCEDURE fails() BEGIN SELECT 100; INSERT INTO writes VALUES (1, 0); END');
		$call = fn (string $name) => ($this->db->value)("CALL $name()");
		$once = fn (string $id, string $name) => $this->fenced->once($id, fn () => [$this->db->add(), $call($name)]);
		$call('price');
		$this->assertSame(0, (new CleanUp($this->db->connection))->run());
		$call('fails');
		$run = fn () => $this->fenced->run('a', $this->fail(...));
		$this->assertThrows(mysqli_sql_exception::class, 'Duplicate', $run);
		$call('price');
		$this->fenced->run('a', fn () => [$call('price'), $once('first', 'price'), $call('price')]);
		$fails = fn () => $this->assertThrows(mysqli_sql_exception::class, 'Duplicate', fn () => $once('id', 'fails'));
		$this->fenced->run('a', $fails);
		$this->assertRetryAddsTo(1);
	}

	#[TestWith(['DO 1; DO 2'], 'mysql, counts')]
	#[TestWith(['SELECT 1; DO 2; DO 3'], 'mysql, rows and counts')]
	#[TestWith(['SELECT 1; SELECT 2'], 'mysql, rows')]
	public function testTheResultsOfABatchAreNotDroppedInSilence(string $batch): void
	{
		$this->openAs('mysqli');
		$this->fenced->run('a', function () use ($batch): void {
			$this->native->multi_query($batch);
			$this->native->store_result();
			$once = fn () => $this->fenced->once('id', $this->fail(...));
			$this->assertThrows(PDOException::class, 'out of sync', $once);
			do {
				$result = $this->native->field_count > 0 ? $this->native->store_result() : false;
			} while ($this->native->next_result());
			$this->assertSame(str_ends_with($batch, 'SELECT 2') ? '2' : null, $result ? $result->fetch_column() : null);
		});
		$this->assertRetryAddsTo(0);
	}

	private function openAs(string $kind): void
	{
		$this->open('mysql');
		$this->db = Db::open($kind, $this->server->dsn);
		$this->native = $this->db->transaction ? $this->db->connection->getNativeConnection() : $this->db->connection;
		$this->fenced = Fenced::on($this->db->connection, $this->redis->client());
	}

	private function failAndCatch(): void
	{
		try {
			$this->failWithUnreadResult($result);
		} catch (PDOException) {
			// This frees the result.
			unset($result);
		}
	}

	private function failWithUnreadResult(mixed &$result): void
	{
		$this->fenced->once('id', function () use (&$result): void {
			$this->db->add(50);
			$result = $this->native instanceof PDO
				? $this->native->query('SELECT 1; SELECT 2')
				: $this->native->query('SELECT 1 UNION SELECT 2', MYSQLI_USE_RESULT);
			throw new DomainException();
		});
	}

	private function assertRetryAddsTo(int $value): void
	{
		$this->assertSame($value, $this->stored());
		$this->assertTrue($this->fenced->run('a', fn () => $this->fenced->once('id', $this->db->add(...))));
		$this->assertSame($value + 1, $this->stored());
	}
}
