<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Reload;

use Doctrine\ORM\Events;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Symfony\Tests\Fence\Shapes\Basket;
use RedisLock\Symfony\Tests\Fence\Shapes\ShapesTestCase;
use RedisLock\Symfony\Tests\Fence\Shapes\Tag;
use RedisLock\Symfony\Tests\Fence\Shop;

#[Group('fence')]
final class ReloadCollectionsTest extends ShapesTestCase
{
	private const LOGGING = ['connections' => ['default' => ['logging' => true]]];

	private const ADD_LINE = 'INSERT INTO shape_lines (id, basket_id, quantity, kind) ';

	public function testACollectionIsReloadedAfterAListenerHasChangedItsOwner(): void
	{
		$shop = $this->shapes();
		$basket = self::touchedBasket($shop);
		$shop->other->exec(self::ADD_LINE . "VALUES (14, 1, 1, 'line')");
		$this->assertSame([11, 12, 13, 14], $shop->handle(static fn () => self::ids($basket->lines)));
	}

	public function testOnceSeesAnEarlierChangeToSuchACollection(): void
	{
		$shop = $this->shapes('sqlite', ['fenced' => true]);
		$once = static fn ($lock) => $lock->once('id', static fn () => null);
		$shop->service('fenced')->run('a', $once);
		self::touchedBasket($shop)->tags->add($shop->entities->find(Tag::class, 'a'));
		$problem = $this->failureOf(static fn () => $shop->service('fenced')->run('a', $once));
		$this->assertInstanceOf(CannotFenceException::class, $problem);
		$this->assertStringContainsString(Basket::class . '::$tags', $problem->getMessage());
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testManyCollectionsGainAMemberInFewQueries(string $driver): void
	{
		$shop = $this->shapes($driver, self::LOGGING);
		self::fill($shop);
		foreach (range(4, 60) as $id) {
			$shop->entities->persist(new Basket($id, null));
		}
		$shop->entities->flush();
		$shop->entities->getFilters()->enable('stock');
		$shop->other->exec(self::ADD_LINE . "SELECT 100 + id, id, 1, 'line' FROM shape_baskets");
		$shop->other->exec(self::ADD_LINE . "SELECT 200 + id, id, 0, 'line' FROM shape_baskets");
		$shop->other->exec("INSERT INTO shape_links (basket_id, tag_id) SELECT id, 'c' FROM shape_baskets");

		$this->assertLessThan(25, self::queriesOfReload($shop));
		[$first, $last] = [$shop->entities->find(Basket::class, 1), $shop->entities->find(Basket::class, 60)];
		$this->assertSame([[11, 12, 13, 101], [160]], [self::ids($first->lines), self::ids($last->lines)]);
		$this->assertSame([['d', 'c', 'b'], ['c']], [array_values(self::ids($first->tags)), self::ids($last->tags)]);
	}

	public function testALinkMaySpellItsMemberDifferentlyOnMysql(): void
	{
		$shop = $this->shapes('mysql');
		self::fill($shop);
		$shop->other->exec("INSERT INTO shape_links (basket_id, tag_id) VALUES (1, 'C'), (2, 'A')");
		$tags = $shop->handle(static fn () => self::ids($shop->entities->find(Basket::class, 1)->tags));
		$this->assertSame(['d', 'c', 'b'], array_values($tags));
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testManyDeletedRowsWithATextAsIdTakeFewQueries(string $driver): void
	{
		$shop = $this->shapes($driver, self::LOGGING);
		foreach (range(1, 60) as $number) {
			$shop->entities->persist(new Tag("t$number"));
		}
		$shop->entities->flush();
		$kept = $shop->entities->find(Tag::class, 't1');
		$shop->other->exec("DELETE FROM shape_tags WHERE id <> 't1'");

		$this->assertLessThan(15, self::queriesOfReload($shop));
		$find = static fn (string $id) => $shop->entities->find(Tag::class, $id);
		$this->assertSame([$kept, null], [$find('t1'), $find('t2')]);
	}

	/** If a listener changes an entity during a flush, Doctrine drops its collections from the original data. */
	private static function touchedBasket(Shop $shop): Basket
	{
		self::fill($shop);
		$shop->entities->getEventManager()->addEventListener(Events::preUpdate, new class {
			public function preUpdate($event): void
			{
				$event->getObject()->name = 'touched';
			}
		});
		$basket = $shop->entities->find(Basket::class, 1);
		$basket->number++;
		$shop->entities->flush();
		return $basket;
	}

	private static function queriesOfReload(Shop $shop): int
	{
		$log = $shop->service('logger');
		$log->lines = [];
		$shop->handle(static fn () => null);
		$queries = preg_grep('/^Executing/', array_column($log->lines, 'message'));
		self::assertNotEmpty($queries);
		return count($queries);
	}
}
