<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Connection;

use Doctrine\Common\Collections\ArrayCollection;
use Doctrine\ORM\Decorator\EntityManagerDecorator;
use Doctrine\ORM\EntityManager;
use Doctrine\ORM\EntityManagerInterface;
use DomainException;
use Exception;
use Fiber;
use Generator;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\NotAcquiredException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Manual\Account;
use RedisLock\Pdo\Tests\Support\Db;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;
use RedisLock\Pdo\Tests\Support\Server;

/** Fenced::on() with an entity manager. */
final class FencedCallOrmTest extends FencedCallTestCase
{
	private EntityManagerInterface $manager;

	protected function tearDown(): void
	{
		unset($this->manager);
		parent::tearDown();
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testEachTransactionAndEachOnceFlushes(string $driver): void
	{
		$this->start($driver);
		$this->fenced->run('a', $this->credit(...));
		$once = fn () => [$this->fenced->once('payment:1', $this->credit(...)), $this->manager->clear()];
		$this->fenced->each('a', [1, 2], $once);
		$items = function (): Generator {
			yield 1;
			$this->credit();
		};
		$this->fenced->each('a', $items(), fn () => $this->manager->clear());
		$this->assertSame([3, true], [$this->stored(), $this->manager->isOpen()]);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testACaughtFailureOfOnceFailsTheCallAndTheNextOne(string $driver): void
	{
		$this->start($driver);
		$once = fn () => $this->fenced->once('payment:1', fn () => [$this->credit(), throw new DomainException('no')]);
		$run = fn () => $this->fenced->run('a', fn () => $this->assertThrows(DomainException::class, 'no', $once));
		$this->assertThrows(NotInTransactionException::class, 'closed', $run);
		$this->assertThrows(CannotFenceException::class, 'closed', $run);
		$fenced = Fenced::on($this->manager = Db::entityManager($this->server->dsn), $this->redis->client());
		$fenced->run('a', fn () => $fenced->once('payment:1', $this->credit(...)));
		$this->assertSame(1, $this->stored());
	}

	public function testARejectedCommitClosesTheManagerOnPgsql(): void
	{
		$this->start('pgsql');
		$run = fn () => $this->fenced->run('a', fn () => [$this->credit(), $this->takeOver()]);
		$this->assertThrows(StaleFenceException::class, '', $run);
		$this->assertSame([100, false], [$this->stored(), $this->manager->isOpen()]);
	}

	/** A destroyed fiber skips the catch blocks, as exit() does. */
	public function testAnAbandonedCallbackClosesTheManager(): void
	{
		$this->start('sqlite');
		(new Fiber(fn () => $this->fenced->run('a', fn () => [$this->credit(), Fiber::suspend()])))->start();
		$this->assertSame([0, false], [$this->stored(), $this->manager->isOpen()]);
	}

	public function testABusyLockLeavesPendingChangesToTheNextCall(): void
	{
		$this->start('sqlite');
		$this->credit();
		$other = $this->redis->client()->lock('a');
		$other->acquire();
		$run = fn () => $this->fenced->run('a', $this->credit(...), wait: 0.0);
		$this->assertThrows(NotAcquiredException::class, '', $run);
		$other->release();
		$run();
		$this->assertSame(2, $this->stored());
	}

	public function testItFollowsADecoratorToItsNewConnection(): void
	{
		$this->start('sqlite');
		$this->manager = new class ($this->manager) extends EntityManagerDecorator {
			public function replace(EntityManagerInterface $manager): void
			{
				$this->wrapped = $manager;
			}
		};
		$fenced = Fenced::on($this->manager, $this->redis->client());
		$this->manager->replace(Db::entityManager($this->server->dsn));
		$work = fn () => [$this->credit(), $this->manager->flush(), throw new DomainException('no')];
		$this->assertThrows(DomainException::class, 'no', fn () => $fenced->run('a', $work));
		$this->assertSame(0, $this->stored());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAGeneratorWhoseErrorHasEndedTheTransactionIsNotFlushed(string $driver): void
	{
		$this->start($driver);
		$items = function (): Generator {
			yield 1;
			$this->credit();
			// This is what a deadlock does on MySQL.
			$this->manager->getConnection()->executeStatement('ROLLBACK');
			throw new DomainException('deadlock');
		};
		$this->assertThrows(DomainException::class, 'deadlock', fn () => $this->fenced->each('a', $items(), max(...)));
		$this->assertSame([0, false], [$this->stored(), $this->manager->isOpen()]);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testNothingIsFlushedOnANewConnection(string $driver): void
	{
		$this->start($driver);
		$work = fn () => [$this->credit(), $this->manager->getConnection()->close()];
		$this->assertThrows(NotInTransactionException::class, 'replaced', fn () => $this->fenced->run('a', $work));
		$this->assertSame(0, $this->stored());
	}

	public function testAnAbandonedFlushClosesTheManager(): void
	{
		$this->start('sqlite');
		$this->manager->getEventManager()->addEventListener('preFlush', new class {
			public function preFlush(): void
			{
				Fiber::suspend();
			}
		});
		(new Fiber(fn () => $this->fenced->run('a', $this->credit(...))))->start();
		$this->assertSame([0, false], [$this->stored(), $this->manager->isOpen()]);
	}

	public function testAManagerThatIsReopenedInTheCallbackFailsTheCall(): void
	{
		$this->start('sqlite');
		$this->manager = $manager = new class ($this->manager) extends EntityManagerDecorator {
			public function reopen(): void
			{
				$this->wrapped = new EntityManager($this->getConnection(), $this->getConfiguration());
			}
		};
		$fenced = Fenced::on($manager, $this->redis->client());
		$pay = fn ($work) => $fenced->run('a', fn () => $fenced->once('payment:1', $work));
		$work = fn () => [$this->credit(), $manager->close(), $manager->reopen()];
		$this->assertThrows(NotInTransactionException::class, 'reset', fn () => $pay($work));
		$manager->reopen();
		$this->assertSame([true, 1], [$pay($this->credit(...)), $this->stored()]);
	}

	public function testClearKeepsWhatAGeneratorHasChangedBeforeItsFirstItem(): void
	{
		$this->start('sqlite');
		$items = function (): Generator {
			foreach ([1, 2, 3] as $item) {
				$this->credit();
				yield $item;
			}
		};
		$this->fenced->each('a', $items(), fn () => $this->manager->clear());
		$this->assertSame(3, $this->stored());
	}

	#[TestWith(['mysql'], 'mysql')]
	public function testAnIdThatASchemaChangeHasCommittedStillGetsItsWork(string $driver): void
	{
		$this->start($driver);
		$commits = fn () => $this->manager->getConnection()->executeStatement('DROP TABLE IF EXISTS scratch');
		$pay = fn () => $this->fenced->once(['payment', 1], fn () => [$this->credit(), $commits()]);
		// On DBAL 3, the flush throws an error of PDO, because it finds no transaction to roll back.
		$this->assertThrows(Exception::class, 'transaction', fn () => $this->fenced->run('a', $pay));
		$this->fenced = Fenced::on($this->manager = Db::entityManager($this->server->dsn), $this->redis->client());
		$this->assertSame([false, 1], [$this->fenced->run('a', $pay), $this->stored()]);
	}

	public function testACollectionIsAListOfParts(): void
	{
		$this->start('sqlite');
		$pay = fn (mixed $id) => $this->fenced->run('a', fn () => $this->fenced->once($id, $this->credit(...)));
		$ids = [new ArrayCollection(['fee', 1]), new ArrayCollection(['fee', 2]), 'fee:2'];
		$this->assertSame([[true, true, false], 2], [array_map($pay, $ids), $this->stored()]);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testNothingIsFlushedAfterTheCallbackHasRolledBack(string $driver): void
	{
		$this->start($driver);
		$work = fn () => [$this->credit(), $this->manager->getConnection()->rollBack()];
		$this->assertThrows(NotInTransactionException::class, 'has ended', fn () => $this->fenced->run('a', $work));
		$this->assertSame([0, false], [$this->stored(), $this->manager->isOpen()]);
	}

	public function testAClosedManagerIsRefusedBeforeTheWaitForTheLock(): void
	{
		$this->start('sqlite');
		$this->manager->close();
		$run = fn () => $this->fenced->run('a', $this->fail(...), wait: 0.0);
		$this->redis->client()->lock('a')->synchronized(
			fn () => $this->assertThrows(CannotFenceException::class, 'closed', $run),
		);
	}

	private function start(string $driver): void
	{
		$this->open($driver);
		$this->manager = Db::entityManager($this->server->dsn);
		$this->fenced = Fenced::on($this->manager, $this->redis->client());
	}

	private function credit(): void
	{
		$this->manager->find(Account::class, 1)->cents++;
	}
}
