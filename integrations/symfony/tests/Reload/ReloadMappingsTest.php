<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Reload;

use Doctrine\Common\Collections\Collection;
use Doctrine\DBAL\Connection;
use Doctrine\ORM\Mapping\Driver\AttributeDriver;
use Doctrine\ORM\Tools\SchemaTool;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\Depot\Crate;
use RedisLock\Symfony\Tests\Fence\Depot\Depot;
use RedisLock\Symfony\Tests\Fence\Depot\Keeper;
use RedisLock\Symfony\Tests\Fence\Depot\NotGone;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** Entities that were loaded before the lock, with soft deletion and less common mappings. */
#[Group('fence')]
final class ReloadMappingsTest extends FenceTestCase
{
	private Shop $app;

	protected function tearDown(): void
	{
		$this->app->db->close();
		$this->app->other->exec('DROP TABLE IF EXISTS depot_crates, depot_keepers, depot_depots');
		unset($this->app);
		parent::tearDown();
	}

	public function testTheOrderOfJsonKeysCountsWhereTheDatabaseKeepsIt(): void
	{
		$depot = $this->depot();
		$this->app->other->exec('UPDATE depot_depots SET route = \'{"a":2,"b":1}\'');
		$this->assertSame(['a' => 2, 'b' => 1], $this->app->handle(static fn () => $depot->route));
	}

	public function testADecimalWithoutAScaleIsNotRounded(): void
	{
		$depot = $this->depot();
		$this->app->other->exec('UPDATE depot_depots SET tons = 10');
		$this->assertSame('10', $this->app->handle(static fn () => $depot->tons));
	}

	public function testAFilterHidesAVersionedMemberOnlyIfAnotherWriterHasChangedIt(): void
	{
		$depot = $this->depot();
		[$own, $other] = [$this->app->entities->find(Keeper::class, 1), $this->app->entities->find(Keeper::class, 2)];
		$depot->keepers->toArray();
		$own->gone = 1;
		$this->app->entities->flush();
		$this->app->other->exec('UPDATE depot_keepers SET gone = 1, version = 2 WHERE id = 2');
		$read = static function () use ($depot, $other, &$seen): void {
			$seen = [self::ids($depot->keepers), $other->gone, $other->version];
		};
		$refusal = $this->failureOf(fn () => $this->app->handle($read, Shop::stamp('keeper:2')));
		$this->assertSame([[1], 1, 1], $seen);
		$this->assertSame('OptimisticLockException', Shop::cause($refusal), 'it has not refreshed the newer version');
	}

	public function testAnEagerReferenceThatAFilterHidesStaysNull(): void
	{
		$this->depot();
		$this->app->other->exec('UPDATE depot_keepers SET gone = 1');
		$crate = $this->app->entities->find(Crate::class, 1);
		$crate->depot = null;
		$this->app->entities->flush();
		$this->assertTrue($this->app->handle(static fn () => $crate->keeper === null));
	}

	public function testAnEagerReferenceThatTheSenderHasRemovedStaysNull(): void
	{
		$depot = $this->depot();
		$this->app->other->exec('UPDATE depot_crates SET gone = 1 WHERE id = 2');
		$depot->crates[0]->keeper = null;
		$this->app->handle(static fn () => null);
		$this->app->entities->flush();
		$this->assertSame([null, 1], $this->app->column('SELECT keeper_id FROM depot_crates ORDER BY id'));
	}

	public function testAMemberThatReturnsToAClearedCollectionStays(): void
	{
		$depot = $this->depot();
		[$first, $second] = $depot->crates->toArray();
		$first->depot = $second->depot = null;
		$depot->crates->clear();
		$this->app->entities->flush();
		$depot->crates->add($first);
		$first->depot = $depot;
		$this->assertSame([$first->id], $this->app->handle(static fn () => self::ids($depot->crates)));
	}

	public function testTheHandlerMakesTheSnapshotOfTheBusTransaction(): void
	{
		$this->depot(['middleware' => ['doctrine_transaction']]);
		$units = $this->app->handle(function (Connection $db): int {
			$db->executeStatement('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ');
			$this->app->other->exec('UPDATE depot_depots SET units = 3');
			return $db->fetchOne('SELECT units FROM depot_depots');
		});
		$this->assertSame(3, $units);
	}

	/** @param array<string, mixed> $settings */
	private function depot(array $settings = []): Depot
	{
		$this->app = $this->shop('pgsql', $settings);
		$entities = $this->app->entities;
		$configuration = $entities->getConfiguration();
		$configuration->getMetadataDriverImpl()->getDriver()
			->addDriver(
				new AttributeDriver([__DIR__ . '/../Fence/Depot'], true),
				'RedisLock\Symfony\Tests\Fence\Depot',
			);
		$configuration->addFilter('gone', NotGone::class);
		$classes = array_map($entities->getClassMetadata(...), [Depot::class, Keeper::class, Crate::class]);
		$isNative = method_exists($configuration, 'isNativeLazyObjectsEnabled')
			&& $configuration->isNativeLazyObjectsEnabled();
		if (!$isNative) {
			$entities->getProxyFactory()->generateProxyClasses($classes);
		}
		$sql = (new SchemaTool($entities))->getCreateSchemaSql($classes);
		array_map($this->app->other->exec(...), [
			...preg_grep('/depot_/', $sql),
			'INSERT INTO depot_depots (id, units, route, tons) VALUES (1, 10, \'{"b":1,"a":2}\', 10.4)',
			'INSERT INTO depot_keepers (id, gone, version, depot_id) VALUES (1, 0, 1, 1), (2, 0, 1, 1)',
			'INSERT INTO depot_crates (id, gone, depot_id, keeper_id) VALUES (1, 0, 1, 1), (2, 0, 1, 1)',
		]);
		$entities->getFilters()->enable('gone');
		return $entities->find(Depot::class, 1);
	}

	/** @return list<int> */
	private static function ids(Collection $members): array
	{
		return array_column($members->toArray(), 'id');
	}
}
