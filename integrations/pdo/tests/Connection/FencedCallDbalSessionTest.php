<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Connection;

use Closure;
use Doctrine\DBAL\Exception\ConnectionLost;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\OptimisticLockException;
use DomainException;
use Exception;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\Tests\Manual\Account;
use RedisLock\Pdo\Tests\Support\Db;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;

/** A session has the application's tenant, so DBAL only gets a new one after a ConnectionLost. */
final class FencedCallDbalSessionTest extends FencedCallTestCase
{
	private Db $db;

	public static function connections(): array
	{
		return array_filter(Db::onServers(), static fn (array $case): bool => str_starts_with($case[0], 'dbal'));
	}

	protected function tearDown(): void
	{
		unset($this->db);
		parent::tearDown();
	}

	#[DataProvider('connections')]
	public function testEachLossIsReportedOnce(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$works = [
			fn () => [$this->kill(), $this->pay($this->db->add(...))],
			fn () => $this->pay(fn () => $this->db->add(1, $this->kill(...))),
			fn () => $this->pay(fn () => [$this->db->add(), $this->kill()]),
			fn () => $this->pay(fn () => [$this->kill(), throw new DomainException('no')]),
			fn () => $this->pay(fn () => ($this->db->transaction)(fn () => $this->db->add(1, $this->kill(...)))),
			fn () => [$this->pay($this->db->add(...)), $this->kill()],
			fn () => $this->db->add(1, $this->kill(...)),
			fn () => [$this->kill(), throw new DomainException('no')],
		];
		foreach ($works as $work) {
			$this->assertThrows(ConnectionLost::class, '', fn () => $this->fenced->run('a', $work));
			$this->assertSame(0, $this->fenced->run('a', fn () => $this->db->add(0)));
		}
		$this->assertTrue($this->fenced->run('a', fn () => $this->pay($this->db->add(...))));
	}

	#[DataProvider('connections')]
	public function testARollbackThatFollowsTheLossDoesNotHideIt(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$work = function (): void {
			$this->db->connection->beginTransaction();
			try {
				$this->db->add(1, $this->kill(...));
			} finally {
				$this->db->connection->rollBack();
			}
		};
		$this->assertThrows(ConnectionLost::class, '', fn () => $this->fenced->run('a', $work));
	}

	#[DataProvider('connections')]
	public function testAFlushDoesNotHideTheLoss(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$manager = $this->managerThatLosesItsCommit();
		$fenced = Fenced::on($manager, $this->redis->client());
		$credit = fn () => $manager->find(Account::class, 1)->cents++;
		$this->assertThrows(ConnectionLost::class, '', fn () => $fenced->run('a', $credit));
	}

	#[DataProvider('connections')]
	public function testACallbackThatWrapsTheConflictOfAFlushDoesNotHideTheLoss(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$manager = $this->managerThatLosesItsCommit();
		// ORM 2 throws ConnectionLost itself, so the callback has nothing to wrap there.
		$wrapped = null;
		$credit = static function () use ($manager, &$wrapped): void {
			$manager->find(Account::class, 1)->cents++;
			try {
				$manager->flush();
			} catch (OptimisticLockException $conflict) {
				throw $wrapped = new DomainException('try again', 0, $conflict);
			}
		};
		try {
			$this->fenced->run('a', $credit);
			$this->fail('The call has returned');
		} catch (ConnectionLost $lost) {
			$this->assertSame($wrapped !== null, str_contains($lost->getMessage(), 'try again'));
		}
	}

	#[DataProvider('connections')]
	public function testACallbackThatCatchesTheLossFromOnceWritesNothing(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$work = function (): void {
			$this->assertThrows(ConnectionLost::class, '', fn () => $this->pay($this->kill(...)));
			$this->db->add();
		};
		$this->assertThrows(ConnectionLost::class, '', fn () => $this->fenced->run('a', $work));
		$this->assertSame(0, $this->stored());
	}

	#[DataProvider('connections')]
	public function testASessionThatTheCallbackHasOpenedIsKept(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$reconnects = function () use (&$session): void {
			$this->db->connection->close();
			$session = $this->session();
		};
		$throws = fn () => $this->fenced->run('a', fn () => [$reconnects(), throw new DomainException('no')]);
		$this->assertThrows(DomainException::class, 'no', $throws);
		$this->assertSame($session, $this->session());
		// ConnectionLost would invite a retry, although a write on the new session is stored.
		$returns = fn () => $this->fenced->run('a', fn () => $this->pay($reconnects));
		$this->assertThrows(NotInTransactionException::class, 'replaced', $returns);
		$this->assertSame($session, $this->session());
	}

	#[DataProvider('connections')]
	public function testTheRetryIsNotMarkedForRollback(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		// Without savepoints, which is its default, DBAL 3 sets this mark whenever a nested transaction fails.
		$marks = fn () => [$this->db->connection->setRollbackOnly(), $this->db->add(1, $this->kill(...))];
		$this->assertThrows(ConnectionLost::class, '', fn () => $this->fenced->run('a', $marks));
		$this->fenced->run('a', $this->db->add(...));
		$this->assertSame(1, $this->stored());
	}

	#[DataProvider('connections')]
	public function testAHealthySessionIsKept(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$session = $this->session();
		$nested = fn (Closure $work) => fn () => ($this->db->transaction)($work);
		// A deadlock on MySQL ends the transaction in the same way.
		$ends = fn () => [$this->db->add(), ($this->db->exec)('ROLLBACK'), throw new DomainException('no')];
		$fails = fn () => [$this->db->add(), ($this->db->exec)('DELETE FROM none')];
		$begins = fn () => [$this->db->connection->beginTransaction(), $fails()];
		foreach ([$nested($nested($ends)), $nested($fails), $begins] as $work) {
			foreach ([$work, fn () => $this->pay($work)] as $callback) {
				$this->assertThrows(Exception::class, '', fn () => $this->fenced->run('a', $callback));
				$this->assertSame([$session, false], [$this->session(), $this->db->connection->isTransactionActive()]);
			}
		}
		$this->fenced->run('a', $this->db->add(...));
		$this->assertSame(1, $this->stored());
	}

	#[TestWith(['dbal-mysqli', 'mysql'], 'dbal-mysqli on mysql')]
	public function testASessionThatTakesNoRollbackIsClosedAndReported(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$streams = function () use (&$result): void {
			$this->db->add();
			$result = $this->db->connection->getNativeConnection()->query('SELECT 1', MYSQLI_USE_RESULT);
			throw new DomainException('no');
		};
		$run = fn () => $this->fenced->run('a', fn () => ($this->db->transaction)($streams));
		$this->assertThrows(ConnectionLost::class, 'new session', $run);
		$result = null;
		$this->assertFalse($this->db->connection->isConnected());
		$this->assertSame(0, $this->stored());
	}

	private function openAs(string $kind, string $driver): void
	{
		$this->open($driver);
		$this->db = Db::open($kind, $this->server->dsn);
		$this->fenced = Fenced::on($this->db->connection, $this->redis->client());
	}

	private function managerThatLosesItsCommit(): EntityManagerInterface
	{
		$manager = $this->db->newEntityManager();
		$manager->getEventManager()->addEventListener('postUpdate', new class ($this->kill(...)) {
			public function __construct(private readonly Closure $kill)
			{
			}

			public function postUpdate(): void
			{
				($this->kill)();
			}
		});
		return $manager;
	}

	private function pay(Closure $work): bool
	{
		return $this->fenced->once(['payment', 1], $work);
	}

	/** Returns a text that differs for each session. */
	private function session(): string
	{
		return $this->db->kill($this->server->driver);
	}

	private function kill(): void
	{
		$this->pdo->exec($this->db->kill($this->server->driver));
	}
}
