<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Closure;
use Doctrine\ORM\Mapping\ClassMetadata;
use Doctrine\ORM\Mapping\Driver\AttributeDriver;
use Doctrine\ORM\Tools\SchemaTool;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\Converted\Account;
use RedisLock\Symfony\Tests\Fence\Converted\Savings;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** Doctrine takes an entity for changed if a typed property has converted a value. Each UPDATE raises the version. */
#[Group('fence')]
final class OnceConvertedValuesTest extends FenceTestCase
{
	private const PAY = 'UPDATE converted_accounts SET credit = credit + 10';

	private Shop $app;

	protected function tearDown(): void
	{
		$this->app->db->close();
		$this->app->other->exec('DROP TABLE IF EXISTS converted_payees');
		$this->app->other->exec('DROP TABLE IF EXISTS converted_accounts');
		parent::tearDown();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAnEntityThatWasOnlyLoadedIsNotWritten(string $driver): void
	{
		$this->start($driver);
		foreach ([[true, 120.0], [false, 130.0]] as [$runs, $credit]) {
			$this->app->entities->clear();
			$this->account();
			$this->app->other->exec(self::PAY);
			$this->assertSame($runs, $this->step('id', $this->pay(...)));
			// As doctrine_transaction does after a handler.
			$this->app->entities->flush();
			$this->assertStored($credit, version: 1);
		}
	}

	public function testAHandlerThatReadsOrHasItsEntityReloadedIsAccepted(): void
	{
		$this->start();
		$account = $this->account();
		$this->app->other->exec(self::PAY . ', overdraft_amount = 60');
		$this->app->handle(function () use ($account): void {
			$this->assertSame(110.0, $account->credit);
			$this->app->other->exec(self::PAY);
			$this->app->entities->getReference(Counter::class, 1);
			array_reverse($this->app->service(Checkpoints::class)->locks())[0]->once('id', $this->pay(...));
		});
		$this->assertStored(130.0, version: 1);
	}

	#[TestWith(['points', 4.0, '4'])]
	#[TestWith(['isActive', false, '0'])]
	#[TestWith(['code', 7, '7'])]
	#[TestWith(['uninitialized', '0', '0'])]
	public function testOnlyTheRealChangeIsRefusedOrSaved(string $field, mixed $value, string $stored): void
	{
		$this->start();
		$this->step('old', static fn () => null);
		$this->account()->$field = $value;
		$refusal = $this->failureOf(fn () => $this->step('old', static fn () => null));
		$this->assertStringEndsWith('Changed: ' . Savings::class . "::\$$field", $refusal->getMessage());

		$this->app->service('doctrine')->resetManager();
		$account = $this->account();
		$this->app->other->exec(self::PAY);
		$this->step('id', static fn () => $account->$field = $value);
		$this->assertSame($stored, (string) $this->app->column("SELECT $field FROM converted_accounts")[0]);
		$this->assertStored(110.0, version: 2);
	}

	public function testANestedCallDoesNotWriteWhatTheOuterCallbackHasLoaded(): void
	{
		$this->start('pgsql');
		$this->step('outer', function (): void {
			$this->account();
			$this->app->other->exec(self::PAY);
			$this->step('inner', $this->pay(...));
		});
		$this->assertStored(120.0, version: 1);
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testACallbackCanStoreTheLoadedValueAgainAfterItsOwnSql(bool $withNestedCall): void
	{
		$this->start();
		$this->step('outer', function () use ($withNestedCall): void {
			$account = $this->account();
			$this->app->db->executeStatement('UPDATE converted_accounts SET credit = 0');
			$account->credit = 100.0;
			if ($withNestedCall) {
				$this->step('inner', static fn () => null);
			}
		});
		$this->assertStored(100.0, version: 2);
	}

	/** An examined entity shows in Doctrine's original data, where its converted values replace the loaded ones. */
	#[TestWith(['class'])]
	#[TestWith(['object'])]
	public function testAReadOnlyEntityIsNotExamined(string $readOnly): void
	{
		$this->start();
		$unit = $this->app->entities->getUnitOfWork();
		$account = $this->account();
		if ($readOnly === 'class') {
			$this->app->entities->getClassMetadata(Account::class)->markReadOnly();
		} else {
			$unit->markReadOnly($account);
		}
		$this->step('id', $this->pay(...));
		$this->assertSame(3, $unit->getOriginalEntityData($account)['points']);
		$this->assertStored(110.0, version: 1);
	}

	public function testAnEntityThatWasLoadedAfterAReadOnlyOneIsNotWritten(): void
	{
		$this->start();
		$other = new Savings();
		$other->id = '2';
		$this->app->entities->persist($other);
		$this->app->entities->flush();
		$this->app->entities->getUnitOfWork()->markReadOnly($other);
		$this->account();
		$this->app->other->exec(self::PAY);
		$this->step('id', $this->pay(...));
		$this->assertStored(120.0, version: 1);
	}

	public function testAReferenceIsNotLoaded(): void
	{
		$this->start();
		$counter = $this->app->entities->getReference(Counter::class, 1);
		$this->step('id', $this->pay(...));
		$this->assertSame([], $this->app->entities->getUnitOfWork()->getOriginalEntityData($counter));
	}

	/** A flush only asks the root class whether it is read-only. */
	public function testAReadOnlySubclassIsNotWritten(): void
	{
		$this->start();
		$this->app->entities->getClassMetadata(Savings::class)->markReadOnly();
		$this->account();
		$this->app->other->exec(self::PAY);
		$this->step('id', $this->pay(...));
		$this->assertStored(120.0, version: 1);
	}

	public function testWithExplicitTrackingTheCallbackOnlySavesItsRealChange(): void
	{
		$this->start();
		foreach (array_map($this->app->entities->getClassMetadata(...), [Account::class, Savings::class]) as $class) {
			$class->setChangeTrackingPolicy(ClassMetadata::CHANGETRACKING_DEFERRED_EXPLICIT);
		}
		$account = $this->account();
		$this->app->other->exec(self::PAY);
		$this->step('id', function () use ($account): void {
			$account->code = 'new';
			$this->app->entities->persist($account);
		});
		$this->assertStored(110.0, version: 2);
	}

	public function testARefusalNamesClassesAndFieldsButNoValues(): void
	{
		$this->start();
		$this->step('id', static fn () => null);
		$account = $this->account();
		$account->code = 'secret';
		$account->payees->add($account);
		$this->app->entities->persist(new Note('secret'));
		$this->app->entities->remove($this->app->entities->getReference(Counter::class, 2));
		$this->assertStringEndsWith(
			sprintf('a new %s, a removed %s, %3$s::$code, %3$s::$payees', Note::class, Counter::class, Savings::class),
			$this->failureOf(fn () => $this->step('id', static fn () => null))->getMessage(),
		);
	}

	private function start(string $driver = 'sqlite'): void
	{
		$settings = ['redislock' => ['fence_writes' => true]];
		$this->app = $this->shop($driver, $settings + ['once' => true]);
		$entities = $this->app->entities;
		$entities->getConfiguration()->getMetadataDriverImpl()->getDriver()
			->addDriver(
				new AttributeDriver([__DIR__ . '/../Fence/Converted'], true),
				'RedisLock\Symfony\Tests\Fence\Converted',
			);
		$classes = array_map($entities->getClassMetadata(...), [Account::class, Savings::class]);
		$sql = (new SchemaTool($entities))->getCreateSchemaSql($classes);
		array_map($this->app->other->exec(...), preg_grep('/converted_/', $sql));
		$entities->persist(new Savings());
		$entities->flush();
		$entities->clear();
	}

	private function account(): Account
	{
		return $this->app->entities->find(Account::class, 1);
	}

	private function step(string $id, Closure $callback): bool
	{
		return $this->app->service('once')->run($id, $callback);
	}

	private function pay(): void
	{
		$this->app->db->executeStatement(self::PAY);
	}

	private function assertStored(float $credit, int $version): void
	{
		$row = $this->app->other->query('SELECT credit, version FROM converted_accounts')->fetch();
		$this->assertSame([$credit, $version], [(float) $row['credit'], $row['version']]);
	}
}
