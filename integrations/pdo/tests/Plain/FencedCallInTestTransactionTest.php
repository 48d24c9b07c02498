<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Plain;

use Closure;
use Doctrine\DBAL\DriverManager;
use Doctrine\ORM\EntityManager;
use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Manual\Account;
use RedisLock\Pdo\Tests\Support\Db;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;
use RedisLock\Pdo\Tests\Support\Locks;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Wrapper;
use RedisLock\Testing\FakeClient;
use ReflectionFunction;

/** An application's test that opens a transaction, and rolls it back afterwards. */
final class FencedCallInTestTransactionTest extends FencedCallTestCase
{
	private Db $db;

	private FakeClient $locks;

	protected function tearDown(): void
	{
		unset($this->db);
		parent::tearDown();
	}

	#[DataProviderExternal(Db::class, 'all')]
	public function testALostLockOnlyUndoesItsOwnWork(string $kind, string $driver): void
	{
		$this->inTest($kind, $driver, function (): void {
			$this->db->add(100);
			$pay = fn (Closure $work) => $this->fenced->run('a', fn () => $this->fenced->once('payment:1', $work));
			$lose = fn () => [$this->db->add(), $this->locks->forceRelease('a'), $this->locks->advance(10.0)];
			$this->assertThrows(StaleFenceException::class, '', fn () => $pay($lose));
			$this->assertSame([true, false], [$pay($this->db->add(...)), $pay($this->db->add(...))]);
			$this->assertSame(101, $this->db->add(0));
		});
		$this->assertSame(0, $this->stored());
	}

	#[TestWith(['pdo', 'sqlite'])]
	#[TestWith(['dbal', 'sqlite'])]
	#[TestWith(['eloquent', 'sqlite'])]
	#[TestWith(['cakephp', 'sqlite'])]
	#[TestWith(['codeigniter', 'mysql'])]
	public function testWhatProductionRefusesStaysRefused(string $kind, string $driver): void
	{
		$this->inTest($kind, $driver, function (): void {
			$run = fn () => Fenced::on($this->db->connection, $this->locks)->run('b', $this->db->add(...));
			$this->assertThrows(CannotFenceException::class, 'outside', fn () => $this->fenced->run('a', $run));
			if ($this->db->transaction !== null) {
				($this->db->transaction)(fn () => $this->assertThrows(CannotFenceException::class, 'outside', $run));
			}
			$this->locks->transactionLevel = null;
			$this->assertThrows(CannotFenceException::class, 'transactionLevel', $run);
		});
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testANestedTransactionThatIsLeftOpenDoesNotEndThatOfTheTest(string $driver): void
	{
		$this->inTest('dbal', $driver, function (): void {
			$this->db->add(100);
			$begin = $this->db->connection->beginTransaction(...);
			$work = fn () => [$begin(), $this->db->add(), throw new DomainException('no')];
			$this->assertThrows(DomainException::class, 'no', fn () => $this->fenced->run('a', $work));
			$this->assertSame(101, $this->fenced->run('a', $this->db->add(...)));
		});
		$this->assertSame(0, $this->stored());
	}

	#[TestWith(['pdo'])]
	#[TestWith(['dbal'])]
	public function testWithRealLocksTheRefusalNamesTheFakeAndItsLevel(string $kind): void
	{
		$this->inTest($kind, 'sqlite', function (): void {
			$this->redis = Locks::server();
			$run = fn () => Fenced::on($this->db->connection, $this->redis->client())->run('a', $this->db->add(...));
			$this->assertThrows(CannotFenceException::class, 'FakeClient, and set its transactionLevel', $run);
		});
	}

	public function testOnceOnASecondObjectAsksForTheSameOne(): void
	{
		$this->inTest('pdo', 'sqlite', function (): void {
			$once = fn () => Fenced::on($this->db->connection, $this->locks)->once('id', $this->db->add(...));
			$run = fn () => $this->fenced->run('a', $once);
			$this->assertThrows(CannotFenceException::class, 'on the same Fenced object', $run);
		});
	}

	public function testAWrapperThatDoesNotTellItsLevelIsAtLevelZero(): void
	{
		$this->inTest('cakephp', 'sqlite', function (): void {
			$wrapper = new Wrapper($this->db->connection->native, $this->db->connection->transaction);
			$run = fn () => Fenced::on($wrapper, $this->locks)->run('a', $this->db->add(...));
			$this->locks->transactionLevel = 1;
			$this->assertThrows(CannotFenceException::class, 'on the FakeClient to 0', $run);
			$this->locks->transactionLevel = 0;
			$this->assertSame(1, $run());
		});
		$this->assertSame(0, $this->stored());
	}

	/** DBAL 3 has no savepoints by default, and refuses every commit after a nested rollback. */
	#[DataProviderExternal(Server::class, 'all')]
	public function testAFailedCallOfTheOrmLeavesTheNextOneAloneOnDbalsDefaults(string $driver): void
	{
		Locks::load();
		$this->server = Server::fresh($driver);
		$template = Db::entityManager($this->server->dsn);
		$dbal = DriverManager::getConnection($template->getConnection()->getParams());
		$locks = Locks::fake();
		$dbal->beginTransaction();
		$locks->transactionLevel = 1;
		$pay = static function (Closure $then) use ($dbal, $template, $locks): bool {
			$manager = new EntityManager($dbal, $template->getConfiguration());
			$fenced = Fenced::on($manager, $locks);
			$credit = static fn () => [$manager->find(Account::class, 1)->cents++, $then()];
			return $fenced->run('a', static fn () => $fenced->once(['payment', 1], $credit));
		};
		try {
			$lose = static fn () => [$locks->forceRelease('a'), $locks->advance(10.0)];
			$this->assertThrows(StaleFenceException::class, '', static fn () => $pay($lose));
			$unbalanced = static fn () => $pay($dbal->beginTransaction(...));
			$this->assertThrows(NotInTransactionException::class, 'nested', $unbalanced);
			$this->assertSame([true, false], [$pay(time(...)), $pay(time(...))]);
			$this->assertSame(1, $dbal->fetchOne('SELECT value FROM writes WHERE id = 1'));
		} finally {
			$dbal->rollBack();
		}
		$this->assertSame([0, 0], [$dbal->getTransactionNestingLevel(), $this->stored()]);
	}

	private function inTest(string $kind, string $driver, Closure $test): void
	{
		Locks::load();
		$this->server = Server::fresh($driver);
		$this->db = Db::open($kind, $this->server->dsn);
		$this->locks = Locks::fake();
		$this->locks->transactionLevel = $this->db->transaction === null ? 0 : 1;
		$this->fenced = Fenced::on($this->db->connection, $this->locks);
		if ($kind === 'codeigniter') {
			$layer = (new ReflectionFunction($this->db->exec))->getClosureThis();
			$layer->transBegin();
			$test();
			$layer->transRollback();
		} elseif ($this->db->transaction === null) {
			($this->db->exec)('BEGIN');
			$test();
			($this->db->exec)('ROLLBACK');
		} else {
			$undone = static fn () => [$test(), throw new DomainException('undo')];
			$this->assertThrows(DomainException::class, 'undo', fn () => ($this->db->transaction)($undone));
		}
	}
}
