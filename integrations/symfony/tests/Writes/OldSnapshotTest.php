<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Writes;

use Closure;
use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Exception\ConnectionLost;
use Doctrine\DBAL\Exception\RetryableException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Writes\FenceTable;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\SkipEntityReloadStamp;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** On MySQL, a message in its sender's transaction is refused if that cannot see the previous holder's commit. */
#[Group('fence')]
final class OldSnapshotTest extends FenceTestCase
{
	private const READ = 'SELECT n FROM counters WHERE id = 1';
	private const DEPOSIT = 'UPDATE counters SET n = n + 10 WHERE id = 1';

	private Shop $app;

	protected function setUp(): void
	{
		$this->app = $this->shop('mysql');
		// The database's own check would refuse the race first.
		if ($this->app->db->fetchOne("SHOW VARIABLES LIKE 'innodb_snapshot_isolation'")) {
			$this->app->db->executeStatement('SET innodb_snapshot_isolation = OFF');
		}
	}

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[TestWith([self::READ, false])]
	#[TestWith([self::READ, true])]
	#[TestWith(['SELECT 1 FROM counters WHERE id = 2 AND NOT EXISTS (SELECT 1 FROM notes) FOR UPDATE', false])]
	public function testAHolderThatCameAfterTheSnapshot(string $read, bool $hasRow): void
	{
		if ($hasRow) {
			$this->holder();
		}
		$this->app->db->beginTransaction();
		$this->app->db->fetchOne($read);
		$this->holder()();
		$this->assertRefusedForItsSnapshot();
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testAHolderThatBeganBeforeTheSnapshotAndCommittedAfterIt(bool $inTransaction): void
	{
		$commit = $this->holder($inTransaction);
		$this->app->db->beginTransaction();
		$this->app->db->fetchOne(self::READ);
		$commit();
		$this->assertRefusedForItsSnapshot();
	}

	public function testWithoutARaceEveryMessageIsHandled(): void
	{
		$this->holder()();
		$this->app->db->transactional(fn (Connection $db) => [$db->fetchOne(self::READ), $this->add(), $this->add()]);
		$this->app->db->transactional(fn () => [$this->holder()(), $this->add()]);
		$this->app->db->transactional(fn (Connection $db) => [
			$db->insert('notes', ['body' => 'no snapshot yet']),
			$this->holder()(),
			$this->add(),
		]);
		$this->app->db->executeStatement('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED');
		$this->app->db->transactional(fn ($db) => [$db->fetchOne(self::READ), $this->holder()(), $this->add()]);
		$this->assertSame([45, 0], $this->app->counters());
	}

	#[TestWith(['INSERT INTO notes (body) VALUES (1)'])]
	#[TestWith(['SELECT id FROM counters WHERE id = 2 FOR UPDATE'])]
	public function testTheHandlerTakesTheSnapshotAfterItHasLockedItsRow(string $first): void
	{
		$this->holder()();
		$work = function (Connection $db): void {
			$this->app->other->exec(self::DEPOSIT);
			$db->fetchOne('SELECT id FROM counters WHERE id = 1 FOR UPDATE');
			$db->update('counters', ['n' => $db->fetchOne(self::READ) + 1], ['id' => 1]);
		};
		$this->app->db->transactional(fn (Connection $db) => [
			$db->executeQuery($first)->free(),
			$this->app->dispatch(new Work($work), new LockStamp('a')),
		]);
		$this->assertSame([21, 0], $this->app->counters());
	}

	public function testASnapshotThatDbalHasNotSeenLosesNoUpdate(): void
	{
		$this->holder()();
		$this->app->db->beginTransaction();
		$this->app->db->getNativeConnection()->query(self::READ)->fetchAll();
		$this->holder()();
		$write = static fn (Connection $db) => $db->update('counters', ['n' => 1], ['id' => 2]);
		$this->app->dispatch(new Work($write), new LockStamp('a'));
		$this->add();
		$this->app->db->commit();
		$this->assertSame([21, 1], $this->app->counters());
	}

	public function testATransactionThatDbalDoesNotCount(): void
	{
		$this->app->db->executeStatement('START TRANSACTION WITH CONSISTENT SNAPSHOT');
		$this->holder()();
		$this->assertInstanceOf(RetryableException::class, $this->failureOf($this->add(...)));
		$this->app->db->executeStatement('ROLLBACK');
	}

	public function testALostConnectionIsLeftToDbal(): void
	{
		$this->add();
		$this->app->db->executeStatement('START TRANSACTION');
		$this->app->other->exec('KILL ' . $this->app->db->fetchOne('SELECT CONNECTION_ID()'));
		$this->assertInstanceOf(ConnectionLost::class, $this->failureOf($this->add(...))->getPrevious());
		$this->add();
		$this->assertSame([2, 0], $this->app->counters());
	}

	public function testACommitDoesNotWaitForAnotherConnectionOfItsHolder(): void
	{
		$claims = [new Claim('a', time() * 1_000_000)];
		$pdo = $this->app->db->getNativeConnection();
		$open = new FenceTable($pdo, FenceGuard::DEFAULT_TABLE, 'create it');
		$second = new FenceTable($this->app->other, FenceGuard::DEFAULT_TABLE, 'create it');
		$this->app->other->exec('SET innodb_lock_wait_timeout = 1');
		$second->claim($claims, thenBegin: false);
		$open->claim($claims, thenBegin: true);
		// As Laravel checks before its listeners for TransactionCommitting, which may write on the second connection.
		$open->checkBeforeCommit($claims, isLast: false);
		$second->autocommit($claims, fn () => $this->app->other->exec(self::DEPOSIT));
		$open->commit($claims, []);
		$this->assertSame([10, 0], $this->app->counters());
	}

	private function assertRefusedForItsSnapshot(): void
	{
		// A second attempt in the same transaction must not pass either.
		foreach ([[], [], [new SkipEntityReloadStamp()]] as $stamps) {
			$problem = $this->failureOf(fn () => $this->add(...$stamps));
			$this->assertInstanceOf(RetryableException::class, $problem, (string) $problem);
			$this->assertFalse($this->app->service(Client::class)->inspect('a')['held']);
		}
		$this->app->db->rollBack();
		$this->app->db->transactional(fn (Connection $db) => [$db->fetchOne(self::READ), $this->add()]);
		$this->assertSame([11, 0], $this->app->counters());
	}

	private function add(object ...$stamps): void
	{
		$add = static fn ($db) => $db->update('counters', ['n' => $db->fetchOne(self::READ) + 1], ['id' => 1]);
		$this->app->dispatch(new Work($add), new LockStamp('a'), ...$stamps);
	}

	/**
	 * Claims on another connection, with the class that fences the writes of both frameworks.
	 *
	 * @return Closure commits a deposit
	 */
	private function holder(bool $inTransaction = false): Closure
	{
		$lock = $this->app->service(Client::class)->lock('a');
		$claims = [new Claim('a', $lock->acquire())];
		$pdo = $this->app->other;
		$table = new FenceTable($pdo, FenceGuard::DEFAULT_TABLE, 'create it');
		$table->claim($claims, thenBegin: $inTransaction);
		$lock->release();
		return $inTransaction
			? static fn () => [$pdo->exec(self::DEPOSIT), $table->commit($claims, [])]
			: static fn () => $table->autocommit($claims, static fn () => $pdo->exec(self::DEPOSIT));
	}
}
