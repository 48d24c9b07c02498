<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Reload;

use Closure;
use Doctrine\ORM\Events;
use Doctrine\ORM\OptimisticLockException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Messenger\SkipEntityReloadStamp;
use RedisLock\Symfony\Tests\Fence\App;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Shapes\Basket;
use RedisLock\Symfony\Tests\Fence\Shapes\Contract;
use RedisLock\Symfony\Tests\Fence\Shapes\Customer;
use RedisLock\Symfony\Tests\Fence\Shapes\Line;
use RedisLock\Symfony\Tests\Fence\Shapes\Part;
use RedisLock\Symfony\Tests\Fence\Shapes\ShapesTestCase;
use RedisLock\Symfony\Tests\Fence\Shapes\Tag;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** What a synchronous fenced message does to its sender's entities, beyond ReloadPropertyTest. */
#[Group('fence')]
final class ReloadTest extends ShapesTestCase
{
	private function filled(string $driver = 'sqlite'): Shop
	{
		self::fill($shop = $this->shapes($driver));
		$shop->entities->clear();
		return $shop;
	}

	private static function send(Shop $shop): void
	{
		$shop->handle(static fn () => null);
	}

	public function testAChangedEntityGetsOnlyItsChangedColumnsAndOnePostLoad(): void
	{
		$shop = $this->filled();
		[$basket, $other] = [$shop->entities->find(Basket::class, 1), $shop->entities->find(Basket::class, 2)];
		[$before, $untouched] = [get_object_vars($basket), get_object_vars($other)];
		$shop->other->exec("UPDATE shape_baskets SET name = 'new', total_cents = 250 WHERE id = 1");
		self::send($shop);
		self::send($shop);
		$expected = array_replace($before, ['name' => 'new', 'loads' => 2, 'total' => $basket->total]);
		$this->assertSame([$expected, $untouched], [get_object_vars($basket), get_object_vars($other)]);
		$this->assertSame([100, 250], [$before['total']->cents, $basket->total->cents]);
		$shop->entities->getUnitOfWork()->computeChangeSets();
		$this->assertSame([], $shop->entities->getUnitOfWork()->getScheduledEntityUpdates());
	}

	public function testASmallSelectLimitOfMySqlHidesNoRow(): void
	{
		$shop = $this->shop('mysql');
		$shop->db->executeStatement('SET sql_select_limit = 1');
		$find = static fn (int $id) => $shop->entities->find(App\Entity\Counter::class, $id);
		$counters = [$find(1), $find(2)];
		$shop->other->exec('UPDATE counters SET n = 5');
		self::send($shop);
		$this->assertSame([true, true], array_map($shop->entities->contains(...), $counters));
		$this->assertSame([5, 5], array_column($counters, 'n'));
	}

	public function testAReadonlyPropertyStays(): void
	{
		$shop = $this->shapes();
		$shop->entities->persist($invoice = new App\Entity\Invoice('A', 1));
		$shop->entities->flush();
		$shop->other->exec("UPDATE invoices SET author = 'other'");
		$shop->entities->getClassMetadata($invoice::class)->setVersioned(false);
		self::send($shop);
		$this->assertSame(['shop', 0], [$invoice->author, $invoice->loads]);
	}

	public function testAGeneratedColumnAndAForeignKeyToAnotherColumn(): void
	{
		$shop = $this->shapes();
		$shop->other->exec("CREATE TABLE shape_parts (id INT, code TEXT, parent TEXT, size INT, twice AS (size * 2));
			INSERT INTO shape_parts VALUES (1, 'a', NULL, 1), (2, 'b', 'a', 1)");
		$query = 'SELECT p, c FROM ' . Part::class . ' p JOIN p.children c';
		$part = $shop->entities->createQuery($query)->getSingleResult();
		$child = $part->children[0];
		$part->size = 2;
		$shop->entities->flush();
		self::send($shop);
		$this->assertSame([4, [$child], $part], [$part->twice, $part->children->toArray(), $child->parent]);
		$shop->other->exec('UPDATE shape_parts SET size = 1, parent = NULL');
		self::send($shop);
		$this->assertSame([2, []], [$part->twice, $part->children->toArray()]);
	}

	public function testAVersionedEntityKeepsItsConflict(): void
	{
		$shop = $this->filled();
		$contract = $shop->entities->find(Contract::class, 1);
		$shop->other->exec('UPDATE shape_contracts SET fee = 2, version = 2');
		self::send($shop);
		$contract->fee += 10;
		$this->assertInstanceOf(OptimisticLockException::class, $this->failureOf($shop->entities->flush(...)));
	}

	public function testAnIdInAnotherSpellingIsTheSameEntity(): void
	{
		$shop = $this->filled('pgsql');
		$shop->entities->persist($customer = new Customer('0F8FAD5B-D9CB-469F-A165-70867728950E'));
		$shop->entities->persist($customer->baskets[] = $basket = new Basket(4, $customer));
		$shop->entities->flush();
		$shop->other->exec('UPDATE shape_customers SET credit = 5');
		self::send($shop);
		$this->assertSame([[$basket], $customer], [$customer->baskets->toArray(), $basket->customer]);
		$customer->credit++;
		$shop->entities->flush();
		$this->assertSame([5, 5, 6], $shop->column('SELECT credit FROM shape_customers ORDER BY credit'));
	}

	#[TestWith(['sqlite'])]
	#[TestWith(['mysql'])]
	public function testTwoRowsWhoseIdsAreSpelledAlikeKeepTheirOwnValues(string $driver): void
	{
		$shop = $this->filled($driver);
		$twinId = str_replace('-', '', self::CUSTOMERS[0]);
		$shop->other->exec("INSERT INTO shape_customers (id, credit) VALUES ('$twinId', 5)");
		$customer = $shop->entities->find(Customer::class, self::CUSTOMERS[0]);
		$twin = $shop->entities->find(Customer::class, $twinId);
		$shop->other->exec('UPDATE shape_customers SET credit = credit + 1');
		self::send($shop);
		$this->assertSame([1, 6], [$customer->credit, $twin->credit]);

		$shop->other->exec("DELETE FROM shape_customers WHERE id = '$twinId'");
		self::send($shop);
		$this->assertSame([1, 6], [$customer->credit, $twin->credit]);
		$this->assertNull($shop->entities->find(Customer::class, $twinId));
	}

	#[TestWith(['sqlite', 'AAAAAAAA-0000-4000-8000-000000000001'])]
	#[TestWith(['mysql', 'aaaaaaaa000040008000000000000001'])]
	public function testAReferenceAndAMemberMoveBetweenIdsThatAreSpelledAlike(string $driver, string $twinId): void
	{
		$shop = $this->shapes($driver);
		foreach (['is loaded' => true, 'is not loaded' => false] as $case => $loadsTwin) {
			self::fill($shop);
			$shop->other->exec("INSERT INTO shape_customers (id, credit) VALUES ('$twinId', 5)");
			$customer = $shop->entities->find(Customer::class, self::CUSTOMERS[0]);
			$basket = $shop->entities->find(Basket::class, 1);
			if ($loadsTwin) {
				$this->assertCount(0, $shop->entities->find(Customer::class, $twinId)->baskets->toArray());
			}
			$shop->other->exec("UPDATE shape_baskets SET customer_id = '$twinId' WHERE id = 1");
			self::send($shop);
			$twin = $basket->customer;
			$this->assertSame([$twinId, 5, 0], [$twin->id, $twin->credit, $customer->credit], "The twin $case");
			$baskets = [array_values(self::ids($customer->baskets)), array_values(self::ids($twin->baskets))];
			$this->assertSame([[3], [1]], $baskets, "The twin $case");
		}
	}

	#[TestWith(['sqlite', 'AAAAAAAA-0000-4000-8000-000000000001'])]
	#[TestWith(['mysql', 'aaaaaaaa000040008000000000000001'])]
	public function testACollectionTellsMembersApartWhoseIdsAreSpelledAlike(string $driver, string $twinId): void
	{
		$shop = $this->filled($driver);
		$id = self::CUSTOMERS[0];
		$shop->other->exec("INSERT INTO shape_customers (id, credit) VALUES ('$twinId', 5)");
		$shop->other->exec("INSERT INTO shape_fans (tag_id, customer_id) VALUES ('a', '$id')");
		$fans = $shop->entities->find(Tag::class, 'a')->fans;
		$this->assertSame([$id], self::ids($fans));
		foreach ([[$twinId], [$twinId, $id], [$id]] as $members) {
			$shop->other->exec('DELETE FROM shape_fans');
			foreach ($members as $member) {
				$shop->other->exec("INSERT INTO shape_fans (tag_id, customer_id) VALUES ('a', '$member')");
			}
			self::send($shop);
			$this->assertSame($members, array_values(self::ids($fans)));
		}
	}

	public function testOnMySqlAForeignKeyInUpperCaseMeansTheSameRow(): void
	{
		$shop = $this->filled('mysql');
		$shop->other->exec("INSERT INTO shape_fans (tag_id, customer_id) VALUES ('a', '" . self::CUSTOMERS[0] . "')");
		$fans = $shop->entities->find(Tag::class, 'a')->fans;
		[$customer, $basket] = [$fans[0], $shop->entities->find(Basket::class, 1)];
		$shop->other->exec('UPDATE shape_baskets SET customer_id = UPPER(customer_id)');
		$shop->other->exec('UPDATE shape_fans SET customer_id = UPPER(customer_id)');
		self::send($shop);
		$this->assertSame([$customer, 1, [$customer]], [$basket->customer, $basket->loads, $fans->toArray()]);
	}

	public function testAnIdThatOnlyTheDatabaseRecognizesIsNotForgotten(): void
	{
		$shop = $this->filled('mysql');
		$tag = $shop->entities->find(Tag::class, 'a');
		$shop->other->exec("UPDATE shape_tags SET id = 'A' WHERE id = 'a'");
		self::send($shop);
		$this->assertTrue($shop->entities->contains($tag));
	}

	public function testANewEntityDoesNotInheritTheStateOfADeletedOne(): void
	{
		$shop = $this->shapes();
		$shop->other->exec("INSERT INTO notes (id, body) VALUES (1, 'deleted')");
		$shop->entities->find(Note::class, 1);
		$shop->other->exec('DELETE FROM notes');
		self::send($shop);
		// Enough of them to take every object id that PHP has freed.
		$notes = array_map(static fn (int $number): Note => new Note("$number"), range(1, 5000));
		array_map($shop->entities->persist(...), $notes);
		$this->assertCount(5000, $shop->entities->getUnitOfWork()->getScheduledEntityInsertions());
	}

	public function testTheKeysOfACollectionStay(): void
	{
		$shop = $this->filled();
		$lines = $shop->entities->find(Basket::class, 1)->lines;
		$ids = self::ids($lines);
		$lines->remove(0);
		$shop->entities->flush();
		self::send($shop);
		$this->assertSame([1 => $ids[1], 2 => $ids[2]], self::ids($lines));
		$shop->other->exec("DELETE FROM shape_lines WHERE id = $ids[2];
			INSERT INTO shape_lines (id, basket_id, quantity, kind) VALUES (10, 1, 1, 'line')");
		self::send($shop);
		$this->assertSame([1 => $ids[1], 3 => 10], self::ids($lines));
	}

	public function testAFilterHidesOnlyMembersThatAnotherWriterHasChanged(): void
	{
		$shop = $this->filled();
		$shop->other->exec('UPDATE shape_lines SET quantity = 0 WHERE id = 11');
		$shop->entities->getFilters()->enable('stock');
		$lines = $shop->entities->find(Basket::class, 1)->lines;
		$this->assertEqualsCanonicalizing([12, 13], self::ids($lines));
		$shop->entities->find(Line::class, 12)->quantity = 0;
		$shop->entities->flush();
		self::send($shop);
		$this->assertEqualsCanonicalizing([12, 13], self::ids($lines));
		$shop->other->exec('UPDATE shape_lines SET quantity = 1 - quantity WHERE id IN (11, 13)');
		self::send($shop);
		$this->assertEqualsCanonicalizing([11, 12], self::ids($lines));
	}

	public function testAReferenceThatAFetchJoinHasLeftOutStaysNull(): void
	{
		$shop = $this->filled();
		$query = 'SELECT b, c FROM ' . Basket::class . ' b LEFT JOIN b.customer c WITH c.credit > 0 WHERE b.id = 1';
		$basket = $shop->entities->createQuery($query)->getSingleResult();
		self::send($shop);
		$this->assertNull($basket->customer);
	}

	#[TestWith([[]])]
	#[TestWith([['sync']])]
	public function testTheStampTurnsTheComparisonOff(array $route): void
	{
		$shop = $this->filled();
		$query = 'SELECT b, l FROM ' . Basket::class . ' b JOIN b.lines l WHERE l.id = 11';
		$basket = $shop->entities->createQuery($query)->getSingleResult();
		$shop->other->exec("UPDATE shape_baskets SET name = 'new'");
		$stamps = [Shop::stamp(), new TransportNamesStamp($route), new SkipEntityReloadStamp()];
		$shop->dispatch(new Work(), ...$stamps);
		$this->assertSame(['1e1', [11]], [$basket->name, self::ids($basket->lines)]);
		$late = new Work(static fn ($db) => $shop->overtake() && $db->insert('notes', ['body' => 'late']));
		$this->assertRefused(static fn () => $shop->dispatch($late, ...$stamps));
	}

	#[TestWith([Events::preFlush, false])]
	#[TestWith([Events::onFlush, false])]
	#[TestWith([Events::postPersist, false])]
	#[TestWith([Events::postUpdate, false])]
	#[TestWith([Events::postFlush, true])]
	public function testNothingIsTouchedDuringAFlush(string $event, bool $isUpdated): void
	{
		$shop = $this->filled();
		[$basket, $other] = [$shop->entities->find(Basket::class, 1), $shop->entities->find(Basket::class, 2)];
		$basket->name = 'own';
		$basket->lines->add(new Line(19, $basket));
		$basket->tags->first();
		self::tag($shop->entities, $basket, 'a');
		$shop->other->exec("UPDATE shape_baskets SET name = 'other' WHERE id = 2");
		$seen = null;
		$listener = new class (static function () use ($shop, $other, &$seen): void {
			$seen = $shop->handle(static fn (): string => $other->name);
		}) {
			public function __construct(private readonly Closure $call)
			{
			}

			public function __call(string $event, array $arguments): void
			{
				($this->call)();
			}
		};
		$shop->entities->getEventManager()->addEventListener($event, $listener);
		$shop->entities->flush();
		$this->assertSame([$isUpdated ? 'other' : '1e1', 'own'], [$seen, $basket->name]);
		$this->assertSame([4, 3], [count($basket->lines), count($basket->tags)]);
		$this->assertSame([3], $shop->column('SELECT COUNT(*) FROM shape_links WHERE basket_id = 1'));
	}
}
