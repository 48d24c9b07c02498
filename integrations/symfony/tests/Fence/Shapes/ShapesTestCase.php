<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\DBAL\Types\Type;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Mapping\Driver\AttributeDriver;
use Doctrine\ORM\Tools\SchemaTool;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** A shop that also has the entities of this folder. */
abstract class ShapesTestCase extends FenceTestCase
{
	protected const CUSTOMERS = ['aaaaaaaa-0000-4000-8000-000000000001', 'bbbbbbbb-0000-4000-8000-000000000002'];

	/** Each comes before those that it refers to. */
	private const TABLES = [
		'parts', 'instalments', 'contracts', 'slots', 'gifts', 'lines', 'links', 'fans', 'tags', 'baskets', 'customers',
	];

	private ?Shop $current = null;

	protected function tearDown(): void
	{
		$this->current?->db->close();
		foreach (self::TABLES as $table) {
			$this->current?->other->exec("DROP TABLE IF EXISTS shape_$table");
		}
		$this->current = null;
		parent::tearDown();
	}

	protected function shapes(string $driver = 'sqlite', array $settings = []): Shop
	{
		if (!Type::hasType('salted')) {
			Type::addType('salted', Salted::class);
		}
		$shop = $this->current = $this->shop($driver, $settings);
		if ($driver === 'sqlite') {
			$shop->other->exec('PRAGMA foreign_keys = ON');
		}
		$configuration = $shop->entities->getConfiguration();
		$configuration->getMetadataDriverImpl()->getDriver()
			->addDriver(new AttributeDriver([__DIR__], true), __NAMESPACE__);
		$configuration->addFilter('stock', InStock::class);
		$classes = [Customer::class, Basket::class, Tag::class, Line::class, Gift::class, Slot::class, Contract::class];
		$classes = array_map($shop->entities->getClassMetadata(...), [...$classes, Instalment::class]);
		$isNative = method_exists($configuration, 'isNativeLazyObjectsEnabled')
			&& $configuration->isNativeLazyObjectsEnabled();
		if (!$isNative) {
			$shop->entities->getProxyFactory()->generateProxyClasses($classes);
		}
		$sql = (new SchemaTool($shop->entities))->getCreateSchemaSql($classes);
		array_map($shop->other->exec(...), preg_grep('/shape_/', $sql));
		return $shop;
	}

	/** Baskets 1 to 3, each with the lines N1 to N3, two slots and the tags b and d. All stay loaded. */
	protected static function fill(Shop $shop): void
	{
		$entities = $shop->entities;
		$entities->clear();
		foreach (array_diff(self::TABLES, ['parts']) as $table) {
			$shop->other->exec("DELETE FROM shape_$table");
		}
		$customers = array_map(static fn (string $id) => new Customer($id), self::CUSTOMERS);
		$tags = array_map(static fn (string $id) => new Tag($id), ['a' => 'a', 'b' => 'b', 'c' => 'c', 'd' => 'd']);
		array_map($entities->persist(...), [...$customers, ...array_values($tags)]);
		foreach ([1 => $customers[0], 2 => null, 3 => $customers[0]] as $id => $customer) {
			$entities->persist($basket = new Basket($id, $customer));
			$customer?->baskets->add($basket);
			foreach ([1 => Line::class, 2 => Gift::class, 3 => Line::class] as $number => $class) {
				$basket->lines->add(new $class($id * 10 + $number, $basket));
			}
			foreach (['x', 'y,'] as $place) {
				$entities->persist($basket->slots[$place] = new Slot($basket, $place));
			}
			self::tag($entities, $basket, 'd');
			self::tag($entities, $basket, 'b');
		}
		$first = $entities->find(Basket::class, 1);
		$entities->persist($first->contracts[] = new Contract(1, $first));
		$entities->flush();
	}

	protected static function tag(EntityManagerInterface $entities, Basket $basket, string $id): void
	{
		$tag = $entities->find(Tag::class, $id);
		if (!$basket->tags->contains($tag)) {
			$tag->baskets->add($basket);
			$basket->tags->add($tag);
		}
	}

	/** @return array<int|string> the id of each member, under its key */
	protected static function ids(iterable $members): array
	{
		return array_map(static fn (object $one) => $one->place ?? $one->id, iterator_to_array($members));
	}
}
