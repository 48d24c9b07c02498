<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Reload;

use DateTime;
use DateTimeZone;
use Doctrine\DBAL\LockMode;
use Doctrine\ORM\Mapping\Driver\AttributeDriver;
use Doctrine\ORM\OptimisticLockException;
use Doctrine\ORM\Tools\SchemaTool;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Ledger\Booking;
use RedisLock\Symfony\Tests\Fence\Ledger\Budget;
use RedisLock\Symfony\Tests\Fence\Ledger\Wallet;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Tests\Support\HostileTexts;

/** Correct programs that a reload can break, by doing too little or too much. */
#[Group('fence')]
final class ReloadHarmTest extends FenceTestCase
{
	private Shop $app;

	protected function tearDown(): void
	{
		$this->app->db->close();
		foreach (['bookings', 'budgets', 'wallets'] as $table) {
			$this->app->other->exec("DROP TABLE IF EXISTS ledger_$table");
		}
		unset($this->app);
		parent::tearDown();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAPropertyThatConvertsItsValueIsReloadedUnlessItWasChanged(string $driver): void
	{
		$this->ledger($driver);
		[$wallet, $changed] = [$this->wallet(1), $this->wallet(2)];
		[$changed->cents, $changed->rate] = ['1001', 1.51];
		$this->app->other->exec('UPDATE ledger_wallets SET cents = 900, rate = 2.25, frozen = 1 WHERE id = 1');
		$this->send();
		$this->assertSame(['900', 2.25, true], [$wallet->cents, $wallet->rate, $wallet->frozen]);
		$this->assertSame(['1001', 1.51], [$changed->cents, $changed->rate]);

		$this->app->other->exec('UPDATE ledger_wallets SET cents = 900, rate = 2.25');
		$conflict = $this->failureOf($this->send(...));
		$this->assertStringMatchesFormat('%sWallet::$cents, %sWallet::$rate was changed%s', $conflict->getMessage());
	}

	#[TestWith(['version + 1', true])]
	#[TestWith(['version', false])]
	public function testAVersionedEntityGetsCurrentValuesAndKeepsItsVersion(string $version, bool $conflicts): void
	{
		$entities = $this->ledger()->entities;
		$budget = $entities->find(Budget::class, 1);
		$this->app->other->exec("UPDATE ledger_budgets SET cents = 0, version = $version");
		if ($conflicts) {
			$this->expectException(OptimisticLockException::class);
		}
		$this->app->handle(function () use ($budget, $entities): void {
			$this->assertSame([0, 1], [$budget->cents, $budget->version]);
			$budget->cents = 5;
		}, Shop::stamp('budget:1'));
		$entities->flush();
		$this->assertSame([5], $this->app->column('SELECT cents FROM ledger_budgets'));
	}

	public function testAHandlerThatRefreshesAVersionedEntityCanWriteIt(): void
	{
		$budget = $this->ledger()->entities->find(Budget::class, 1);
		$this->app->other->exec('UPDATE ledger_budgets SET cents = 50, version = 2');
		$this->app->handle(static function ($db, $entities) use ($budget): void {
			$entities->refresh($budget);
			$budget->cents--;
			$entities->flush();
		});
		$this->assertSame([49], $this->app->column('SELECT cents FROM ledger_budgets'));
	}

	public function testADeletedVersionedEntityIsNotFoundAndStillConflicts(): void
	{
		$entities = $this->ledger()->entities;
		$budget = $entities->find(Budget::class, 1);
		$this->app->other->exec('DELETE FROM ledger_budgets');
		$find = static fn () => $entities->find(Budget::class, 1);
		$this->assertSame([null, null], [$this->app->handle($find), $this->app->handle($find)]);
		$entities->flush();
		$budget->cents--;
		$this->assertInstanceOf(OptimisticLockException::class, $this->failureOf($entities->flush(...)));
	}

	#[TestWith([0])]
	#[TestWith([40])]
	public function testWhatTheSenderHasLockedDoesNotGoBackToMysqlsSnapshot(int $statementsBefore): void
	{
		$entities = $this->ledger('mysql')->entities;
		$stale = $this->wallet(2);
		$this->app->other->exec('UPDATE ledger_wallets SET cents = 7 WHERE id = 2');
		$this->beginOnMysql();
		$this->wallet(3);
		array_map($this->app->db->executeStatement(...), array_fill(0, $statementsBefore, 'DO 1'));
		$this->app->other->exec('UPDATE ledger_wallets SET cents = 1500 WHERE id = 1');
		$this->app->other->exec('UPDATE ledger_budgets SET cents = 1500, version = 2');
		$this->app->other->exec('INSERT INTO ledger_budgets (id, cents, version) VALUES (2, 5, 1)');
		$lock = static fn (string $class, int $id) => $entities->find($class, $id, LockMode::PESSIMISTIC_WRITE);
		[$wallet, $budget, $new] = [$lock(Wallet::class, 1), $lock(Budget::class, 1), $lock(Budget::class, 2)];
		$this->send();
		$this->assertSame(['1500', 1500, '7'], [$wallet->cents, $budget->cents, $stale->cents]);
		$this->assertSame($new, $entities->find(Budget::class, 2));
		$this->assertSame([3], $this->app->column('SELECT id FROM ledger_wallets WHERE id = 3 FOR UPDATE NOWAIT'));
	}

	public function testALockedCollectionDoesNotGoBackToMysqlsSnapshot(): void
	{
		$entities = $this->ledger('mysql')->entities;
		$this->beginOnMysql();
		$this->wallet(3);
		$this->app->other->exec('INSERT INTO ledger_bookings (id, payer_id, payee_id) VALUES (1, 1, 2)');
		$wallet = $entities->createQuery('SELECT w, b FROM ' . Wallet::class . ' w JOIN w.paid b')
			->setLockMode(LockMode::PESSIMISTIC_WRITE)->getSingleResult();
		$this->send();
		$this->assertCount(1, $wallet->paid);
	}

	public function testOnMysqlTheReloadLocksNothingUnlessTheSenderHasReadPastItsSnapshot(): void
	{
		$entities = $this->ledger('mysql')->entities;
		$wallet = $this->wallet(1);
		$wallet->paid->toArray();
		$this->app->other->exec('UPDATE ledger_wallets SET cents = 7');
		$this->app->other->exec('INSERT INTO ledger_bookings (id, payer_id, payee_id) VALUES (1, 1, 2)');
		$this->beginOnMysql();
		$entities->find(Budget::class, 1, LockMode::PESSIMISTIC_WRITE);
		foreach (HostileTexts::upTo(1000) as $text) {
			$this->app->db->fetchOne("SELECT @n, LENGTH({$this->app->db->quote($text)})");
		}
		$this->send();
		$this->assertSame(['7', 1], [$wallet->cents, count($wallet->paid)]);
		$this->assertSame([1], $this->app->column('SELECT id FROM ledger_wallets WHERE id = 1 FOR UPDATE NOWAIT'));
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testAMemberThatTheReloadHasAddedLeavesWithItsRow(bool $callsRemove): void
	{
		$entities = $this->ledger()->entities;
		[$payer, $payee] = [$this->wallet(1), $this->wallet(2)];
		$payee->received->toArray();
		$payer->paid[] = $booking = new Booking(1, $payer, $payee);
		$payer->paid[] = $kept = new Booking(2, $payer, $payee);
		$entities->flush();
		$this->send();
		$this->assertCount(2, $payee->received);
		$payer->paid->removeElement($booking);
		if ($callsRemove) {
			$entities->remove($booking);
		}
		$entities->flush();
		$entities->flush();
		$this->assertSame([2], $this->app->column('SELECT id FROM ledger_bookings'));
		$this->assertSame([$kept], $payee->received->getValues());
	}

	public function testALocalizedDateStaysLocal(): void
	{
		$this->ledger();
		$wallet = $this->wallet(1);
		[$local, $date] = [$wallet->localDue(), $wallet->due];
		$this->assertSame([$local, $date], $this->app->handle(static fn () => [$wallet->localDue(), $wallet->due]));
	}

	public function testADateWithMicrosecondsThatWasLocalizedIsNoConflict(): void
	{
		$this->ledger();
		$wallet = $this->wallet(1);
		$wallet->due = new DateTime('2030-01-02 03:00:00.5');
		$this->app->entities->flush();
		$this->assertSame($wallet->localDue(), $this->app->handle($wallet->localDue(...)));
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testANewDateThatItsOldTimeZoneWouldShiftIsRefusedBeforeTheHandler(bool $isLocalized): void
	{
		$this->ledger();
		$wallet = $this->wallet(1);
		if ($isLocalized) {
			$wallet->localDue();
		} else {
			$wallet->due = new DateTime('2030-01-01 10:00', new DateTimeZone('Asia/Tokyo'));
			$this->app->entities->flush();
		}
		$this->app->other->exec("UPDATE ledger_wallets SET due = '2030-01-02 03:30:00'");
		$problem = $this->failureOf(fn () => $this->app->handle(fn () => $this->fail('It has run')));
		$this->assertInstanceOf(OptimisticLockException::class, $problem);
		$this->assertStringContainsString('Wallet::$due has a date in another time zone', $problem->getMessage());
		$this->assertFalse($this->app->entities->isOpen());
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testANewDateThatNoFlushCanShiftIsReloaded(bool $isReadOnly): void
	{
		$this->ledger();
		$wallet = $this->wallet(1);
		if ($isReadOnly) {
			$this->app->entities->getUnitOfWork()->markReadOnly($wallet);
			$wallet->localDue();
		}
		$this->app->other->exec("UPDATE ledger_wallets SET due = '2030-01-02 03:30:00'");
		$seen = $this->app->handle($wallet->localDue(...));
		$this->app->entities->clear();
		$this->assertSame($this->wallet(1)->localDue(), $seen);
	}

	public function testADateThatWasParsedWithAnOffsetIsReloadedAsItIsStored(): void
	{
		$this->ledger();
		$wallet = $this->wallet(1);
		$wallet->due = new DateTime('2030-01-02T10:00:00+02:00');
		$this->app->entities->flush();
		$this->app->other->exec("UPDATE ledger_wallets SET due = '2030-01-02 11:00:00'");
		$this->assertSame('11:00', $this->app->handle(static fn () => $wallet->due->format('H:i')));
	}

	private function ledger(string $driver = 'sqlite'): Shop
	{
		$this->app = $this->shop($driver);
		$entities = $this->app->entities;
		$entities->getConfiguration()->getMetadataDriverImpl()->getDriver()
			->addDriver(
				new AttributeDriver([__DIR__ . '/../Fence/Ledger'], true),
				'RedisLock\Symfony\Tests\Fence\Ledger',
			);
		$classes = array_map($entities->getClassMetadata(...), [Wallet::class, Booking::class, Budget::class]);
		$row = static fn (int $id): string => "($id, 1000, 1.5, 0, '2030-01-02 03:00:00')";
		$configuration = $entities->getConfiguration();
		$isNative = method_exists($configuration, 'isNativeLazyObjectsEnabled')
			&& $configuration->isNativeLazyObjectsEnabled();
		if (!$isNative) {
			$entities->getProxyFactory()->generateProxyClasses($classes);
		}
		array_map($this->app->other->exec(...), [
			...preg_grep('/ledger_/', (new SchemaTool($entities))->getCreateSchemaSql($classes)),
			"INSERT INTO ledger_wallets (id, cents, rate, frozen, due) VALUES {$row(1)}, {$row(2)}, {$row(3)}",
			'INSERT INTO ledger_budgets (id, cents, version) VALUES (1, 100, 1)',
		]);
		return $this->app;
	}

	private function beginOnMysql(): void
	{
		// MariaDB 11.6 would refuse to lock a row that is newer than the snapshot.
		if ($this->app->db->fetchOne("SHOW VARIABLES LIKE 'innodb_snapshot_isolation'") !== false) {
			$this->app->db->executeStatement('SET SESSION innodb_snapshot_isolation = OFF');
		}
		$this->app->db->beginTransaction();
	}

	private function wallet(int $id): Wallet
	{
		return $this->app->entities->find(Wallet::class, $id);
	}

	private function send(): void
	{
		$this->app->handle(static fn () => null);
	}
}
