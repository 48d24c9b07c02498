<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Reload;

use Closure;
use DateTimeInterface;
use Doctrine\ORM\EntityManager;
use Doctrine\ORM\EntityManagerInterface as Entities;
use Doctrine\ORM\OptimisticLockException;
use Doctrine\ORM\PersistentCollection;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Shapes\Basket;
use RedisLock\Symfony\Tests\Fence\Shapes\Contract;
use RedisLock\Symfony\Tests\Fence\Shapes\Customer;
use RedisLock\Symfony\Tests\Fence\Shapes\Line;
use RedisLock\Symfony\Tests\Fence\Shapes\ShapesTestCase;
use RedisLock\Symfony\Tests\Fence\Shapes\Slot;
use RedisLock\Symfony\Tests\Fence\Shapes\Tag;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/**
 * With no other writer, a lock changes no object. With one, the handler sees what a new entity manager loads, after
 * the sender's unflushed changes, or is refused if they conflict. TEST_SHAPES is the number of seeds for each database.
 */
#[Group('fence')]
final class ReloadPropertyTest extends ShapesTestCase
{
	private Randomizer $random;

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testGeneratedShapes(string $driver): void
	{
		$shop = $this->shapes($driver);
		$count = (int) (getenv('TEST_SHAPES') ?: 24);
		$first = $count * (int) array_search($driver, array_keys(Shop::drivers()), true);
		for ($seed = $first; $seed < $first + $count; $seed++) {
			$this->random = new Randomizer(new Mt19937($seed));
			$this->check($shop, ['none', 'update', 'insert', 'delete'][$seed % 4], "seed $seed");
		}
	}

	private function check(Shop $shop, string $writer, string $seed): void
	{
		$entities = $shop->entities;
		self::fill($shop);
		$wasInserted = $this->random->getInt(0, 2) === 0;
		if (!$wasInserted) {
			$this->load($entities);
		}
		$own = $this->some(self::ownChanges());
		array_map(static fn (Closure $change) => $change($entities), $own);
		$before = self::state($entities);
		$statements = $writer === 'none' ? [] : $this->some(self::statements($shop->driver)[$writer], atLeast: 1);
		array_map($shop->other->exec(...), $statements);
		$case = "$seed: " . implode('; ', [...array_keys($own), ...$statements]);

		$after = null;
		$hasNewerVersion = preg_grep('/version = 2/', $statements) !== [];
		$work = new Work(static function () use ($entities, $hasNewerVersion, &$after): void {
			$after = self::state($entities);
			if ($hasNewerVersion) {
				$entities->refresh($entities->find(Contract::class, 1));
			}
		});
		// Only work that names the contract gets the values of its newer version, and must then refresh it.
		$stamps = [Shop::stamp('contract:1'), new TransportNamesStamp($this->some(['sync']))];
		$dispatch = static fn () => $shop->dispatch($work, ...$stamps);
		if (self::isConflict($own, $statements)) {
			$this->assertInstanceOf(OptimisticLockException::class, $this->failureOf($dispatch), $case);
			$this->assertNull($after, $case);
			$shop->service('doctrine')->resetManager();
			return;
		}
		$dispatch();

		if ($writer === 'none') {
			$this->assertSame($before, $after, $case);
			return;
		}
		foreach ($before as $id => $properties) {
			if (isset($properties['version'])) {
				$this->assertSame($properties['version'], $after[$id]['version'], "$case: the version");
				$this->assertSame($hasNewerVersion, $after[$id]['fee'] !== $properties['fee'], "$case: the fee");
			}
			foreach ($after[$id] ?? [] as $name => $now) {
				$kept = array_intersect($properties[$name]['members'] ?? [], $now['members'] ?? []);
				$this->assertSame([], array_diff_assoc($kept, $now['members'] ?? []), "$case: the keys of $name");
			}
		}
		$fresh = new EntityManager($shop->db, $entities->getConfiguration());
		array_map(static fn (Closure $change) => $change($fresh), $own);
		$expected = self::view($fresh, $wasInserted);
		$this->assertSame($expected, self::view($entities, $wasInserted), $case);
		$entities->flush();
		$entities->clear();
		$this->assertSame($expected, self::view($entities, $wasInserted), "$case: after the flush");
	}

	/** Whether the sender and the other writer have changed the same column of a row. */
	private static function isConflict(array $own, array $statements): bool
	{
		return (isset($own['own name']) && preg_grep('/SET name =/', $statements) !== [])
			|| (isset($own['own quantity']) && preg_grep('/SET quantity =/', $statements) !== []);
	}

	/** Some entities are loaded, some are references, and some collections are loaded lazily or by a fetch join. */
	private function load(Entities $entities): void
	{
		$entities->clear();
		foreach ($this->some(['lines', 'slots', 'tags', 'contracts', 'customer']) as $field) {
			$entities->createQuery('SELECT b, m FROM ' . Basket::class . " b LEFT JOIN b.$field m")->getResult();
		}
		foreach ($this->some([1, 2, 3], atLeast: 1) as $id) {
			$basket = $entities->find(Basket::class, $id);
			foreach ($this->some(['lines', 'slots', 'tags', 'contracts']) as $field) {
				$basket->$field->first();
				$basket->$field->next();
			}
			foreach ($this->some([$basket->customer, $entities->find(Tag::class, 'b')]) as $owner) {
				$owner?->baskets->first();
			}
			fread($basket->picture, $this->random->getInt(1, 9));
		}
	}

	/** @return array<string, Closure(Entities): mixed> */
	private static function ownChanges(): array
	{
		$basket = static fn (Entities $entities, int $id = 1): Basket => $entities->find(Basket::class, $id);
		return [
			'own name' => static fn ($entities) => $basket($entities)->name = 'own',
			'own quantity' => static fn ($entities) => $entities->find(Line::class, 11)->quantity = 7,
			'own line' => static fn ($entities) => $basket($entities)->lines->add(new Line(19, $basket($entities))),
			'own removal' => static fn ($entities) =>
				$basket($entities, 2)->lines->removeElement($entities->find(Line::class, 21)),
			'own tag' => static fn ($entities) => self::tag($entities, $basket($entities), 'a'),
			'own untagging' => static function (Entities $entities) use ($basket): void {
				$tag = $entities->find(Tag::class, 'd');
				$tag->baskets->removeElement($basket($entities, 2));
				$basket($entities, 2)->tags->removeElement($tag);
			},
		];
	}

	/** @return array<string, list<string>> */
	private static function statements(string $driver): array
	{
		[$first, $second] = self::CUSTOMERS;
		$columns = [
			($driver === 'mysql' ? '`order`' : '"order"') . ' = 2', "name = '10'", 'name = NULL', 'price = 10.01',
			'weight = 0.30000000001', 'data = \'{"long": "1"}\'', 'paid = true', "state = 'paid'", "code = 'AB'",
			"token = '$first'", "picture = 'other'", "secret = '12345678other'", "due = '2031-01-01 00:00:00'",
			"sent = '2031-01-01 00:00:00'", 'total_cents = 250', "customer_id = '$second'", 'customer_id = NULL',
		];
		return [
			'update' => [
				...array_map(static fn (string $set): string => "UPDATE shape_baskets SET $set WHERE id < 3", $columns),
				'UPDATE shape_lines SET quantity = 5',
				'UPDATE shape_lines SET basket_id = 2 WHERE id = 13',
				"UPDATE shape_gifts SET paper = 'blue' WHERE id = 12",
				"UPDATE shape_slots SET size = 3 WHERE basket_id = 2 AND place = 'x'",
				'UPDATE shape_customers SET credit = 9',
				'UPDATE shape_contracts SET fee = 2, version = 2',
			],
			'insert' => [
				"INSERT INTO shape_lines (id, basket_id, quantity, kind) VALUES (10, 1, 4, 'line'), (24, 2, 4, 'line')",
				"INSERT INTO shape_slots (basket_id, place, size) VALUES (1, 'a', 2)",
				"INSERT INTO shape_links (basket_id, tag_id) VALUES (2, 'c'), (3, 'c')",
				"INSERT INTO shape_links (basket_id, tag_id) VALUES (1, 'a')",
				'INSERT INTO shape_contracts (id, basket_id, fee, version) VALUES (2, 1, 1, 1)',
			],
			'delete' => [
				'DELETE FROM shape_lines WHERE id IN (12, 23)',
				"DELETE FROM shape_slots WHERE place = 'x'",
				"DELETE FROM shape_links WHERE tag_id = 'd'",
				"DELETE FROM shape_tags WHERE id = 'b'",
				'DELETE FROM shape_baskets WHERE id = 3',
				"DELETE FROM shape_customers WHERE id = '$first'",
			],
		];
	}

	/** Everything that the application could notice, without loading anything. An object counts by its identity. */
	private static function state(Entities $entities): array
	{
		$describe = static fn (mixed $value): array => match (true) {
			$value instanceof PersistentCollection => [
				'members' => array_map(spl_object_id(...), $value->unwrap()->toArray()),
				[spl_object_id($value), $value->unwrap()->key(), $value->isInitialized(), $value->isDirty()],
				array_map(spl_object_id(...), $value->getSnapshot()),
			],
			is_resource($value) => [(int) $value, ftell($value), feof($value)],
			is_object($value) => [spl_object_id($value), $value instanceof DateTimeInterface ? (array) $value : 0],
			default => [$value],
		};
		$state = [];
		foreach ($entities->getUnitOfWork()->getIdentityMap() as $class => $loaded) {
			foreach ($loaded as $id => $entity) {
				$original = $entities->getUnitOfWork()->getOriginalEntityData($entity);
				$state["$class $id"] = array_map($describe, (array) $entity)
					+ ['original' => array_map($describe, $original)];
			}
		}
		return $state;
	}

	/** @param bool $wasInserted such an entity keeps its own spelling of a value that has not changed */
	private static function view(Entities $entities, bool $wasInserted): array
	{
		$sorted = static function (iterable $members): array {
			$ids = self::ids($members);
			sort($ids);
			return $ids;
		};
		$view = [];
		foreach ([1, 2, 3] as $id) {
			$one = $entities->find(Basket::class, $id);
			$picture = is_resource($one?->picture) ? stream_get_contents($one->picture, offset: 0) : $one?->picture;
			$slots = self::ids($one->slots ?? []);
			ksort($slots);
			$view["basket $id"] = $one === null ? null : [
				[$one->number, $one->name, $one->paid, $one->state, $one->secret, $picture, (array) $one->total],
				[$one->due->format('c'), $one->sent->format('Y'), $one->data['long'] === '1', $one->customer?->id],
				$wasInserted
					? [$one->price === '10.01', round($one->weight, 12), rtrim($one->code), strtolower($one->token)]
					: [$one->price, $one->weight, $one->code, $one->token, $one->data, $one->sent->format('c')],
				[$sorted($one->lines), $slots, array_values(self::ids($one->tags)), $sorted($one->contracts)],
			];
			foreach ($one->lines ?? [] as $line) {
				$view["line $line->id"] = [$line->quantity, $line->basket->id, $line->paper ?? null];
			}
			$view["slot $id"] = $entities->find(Slot::class, ['basket' => $id, 'place' => 'x'])?->size;
		}
		foreach (['a', 'b', 'c', 'd'] as $id) {
			$view["tag $id"] = $sorted($entities->find(Tag::class, $id)->baskets ?? []);
		}
		// A query, because Doctrine's find() returns a reference without asking whether its row exists.
		foreach ($entities->getRepository(Customer::class)->findAll() as $customer) {
			$view["customer $customer->id"] = [$customer->credit, $sorted($customer->baskets)];
		}
		$view['fee'] = $entities->find(Contract::class, 1)?->fee;
		$view['found'] = [$entities->find(Line::class, 12)?->id, $entities->find(Contract::class, 2)?->id];
		ksort($view);
		return $view;
	}

	private function some(array $choices, int $atLeast = 0): array
	{
		$count = $this->random->getInt($atLeast, min(4, count($choices)));
		$keys = $count === 0 ? [] : $this->random->pickArrayKeys($choices, $count);
		return array_merge(array_intersect_key($choices, array_flip($keys)));
	}
}
