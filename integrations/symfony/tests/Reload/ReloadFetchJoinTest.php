<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Reload;

use Doctrine\ORM\OptimisticLockException;
use Doctrine\ORM\Query\ResultSetMapping;
use Doctrine\ORM\Tools\Pagination\Paginator;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\Shapes\Basket;
use RedisLock\Symfony\Tests\Fence\Shapes\Contract;
use RedisLock\Symfony\Tests\Fence\Shapes\Line;
use RedisLock\Symfony\Tests\Fence\Shapes\ShapesTestCase;
use RedisLock\Symfony\Tests\Fence\Shapes\Tag;
use RedisLock\Symfony\Tests\Fence\Shop;
use ReflectionProperty;
use Symfony\Bridge\Doctrine\ContainerAwareEventManager;
use Symfony\Component\DependencyInjection\ServiceLocator;
use WeakReference;

/** The reload never adds a member that a query has excluded. The lines 11 and 12 are unbilled, and 13 is billed. */
#[Group('fence')]
final class ReloadFetchJoinTest extends ShapesTestCase
{
	private const UNBILLED = 'JOIN b.lines m WHERE b.id = 1 AND m.quantity = 1';

	private const NEW_LINES =
		"INSERT INTO shape_lines (id, basket_id, quantity, kind) VALUES (14, 1, 1, 'line'), (15, 1, 0, 'line')";

	private Shop $app;

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testACollectionFollowsItsQuery(string $driver): void
	{
		$this->start($driver);
		$basket = $this->load(self::UNBILLED);
		$this->assertMembers([11, 12], $basket->lines);
		$this->app->other->exec(self::NEW_LINES);
		$this->assertMembers([11, 12, 14], $basket->lines);
		$this->app->other->exec('UPDATE shape_lines SET quantity = 0 WHERE id = 11');
		$this->assertMembers([12, 14], $basket->lines);

		// The member that has left is no orphan.
		$this->app->entities->flush();
		$this->assertCount(5, $this->app->column('SELECT id FROM shape_lines WHERE basket_id = 1'));
	}

	#[TestWith([self::UNBILLED, [11, 12]])]
	#[TestWith(['LEFT JOIN b.lines m WITH m.quantity = 7 WHERE b.id = 1', []])]
	public function testAJoinThatBringsNoNewEntity(string $join, array $expected): void
	{
		$this->start();
		$this->app->entities->find(Basket::class, 1);
		$this->app->entities->getRepository(Line::class)->findAll();
		$this->assertMembers($expected, $this->load($join)->lines);
	}

	public function testAManyToManyCollectionAndACompositeId(): void
	{
		$this->start();
		$basket = $this->load("JOIN b.tags m WHERE b.id = 1 AND m.id < 'd'");
		$this->load("JOIN b.slots m WHERE b.id = 1 AND m.place < 'y'");
		$this->app->other->exec("INSERT INTO shape_links (basket_id, tag_id) VALUES (1, 'a')");
		$this->app->other->exec("INSERT INTO shape_slots (basket_id, place, size) VALUES (1, 'a', 2), (1, 'z', 2)");
		$this->assertMembers(['a', 'b'], $basket->tags);
		$this->assertMembers(['a', 'x'], $basket->slots);
	}

	public function testAJoinWithoutAConditionAndALazyCollectionGainEveryMember(): void
	{
		$this->start();
		$joined = $this->load('JOIN b.lines m WHERE b.id = 1')->lines;
		$lazy = $this->app->entities->find(Basket::class, 2)->lines;
		$lazy->initialize();
		$this->app->other->exec(self::NEW_LINES . ", (24, 2, 0, 'line')");
		$this->assertMembers([11, 12, 13, 14, 15], $joined);
		$this->assertMembers([21, 22, 23, 24], $lazy);
	}

	/** A loop over the open baskets must go on after somebody has paid one of them. */
	#[TestWith(['JOIN b.lines m WHERE b.id = 1 AND b.number = 1'])]
	#[TestWith(['LEFT JOIN b.lines m LEFT JOIN m.basket o WHERE b.id = 1 AND b.number = 1 ORDER BY m.quantity'])]
	#[TestWith(['JOIN b.lines m JOIN b.lines other WITH other.id = 11 AND other.quantity = 1'])]
	public function testAJoinThatOnlyChoosesOwnersKeepsEveryMemberOfAnOwnerThatNoLongerMatches(string $join): void
	{
		$this->start();
		$lines = $this->load($join)->lines;
		$this->app->other->exec('UPDATE shape_baskets SET ' . $this->app->db->quoteIdentifier('order') . ' = 2');
		$this->app->other->exec('UPDATE shape_lines SET quantity = 0');
		$this->app->other->exec(self::NEW_LINES);
		$this->assertMembers([11, 12, 13, 14, 15], $lines);
	}

	#[TestWith(['JOIN b.lines m LEFT JOIN m.basket o WITH m.quantity = 1 WHERE o.id = 1'])]
	#[TestWith(['JOIN b.lines m JOIN b.contracts c WITH c.fee = m.quantity'])]
	#[TestWith(['JOIN b.lines m JOIN ' . Line::class . ' l WITH l = m AND l.quantity = 1 WHERE b.id = 1'])]
	#[TestWith(['JOIN b.lines m WHERE b.id = 1 AND EXISTS (SELECT c FROM ' . Contract::class
		. ' c WHERE c.fee = m.quantity)'])]
	#[TestWith(['JOIN b.lines m WHERE b.id = 1 GROUP BY b, m HAVING MIN(m.quantity) = 1'])]
	public function testAnIndirectConditionOnTheMembersCounts(string $join): void
	{
		$this->start();
		$lines = $this->load($join)->lines;
		$this->app->other->exec(self::NEW_LINES);
		$this->assertMembers([11, 12, 14], $lines);
	}

	public function testAPaginatorAndAQueryThatIsUsedAgain(): void
	{
		$this->start();
		$dql = 'SELECT b, m FROM ' . Basket::class . ' b JOIN b.lines m WHERE m.quantity = :quantity ORDER BY b.id';
		$query = $this->app->entities->createQuery($dql)->setParameter('quantity', 1)->setMaxResults(1);
		[$first] = [...new Paginator($query)];
		[$second] = $query->setFirstResult(2)->getResult();
		$query->setParameter('quantity', 0)->setFirstResult(0)->setMaxResults(null);
		$this->assertMembers([11, 12], $first->lines);
		$this->assertSame([2, 1], [$second->id, count($second->lines)]);
	}

	public function testTheApplicationKeepsTheMembersThatItHasBilledItself(): void
	{
		$this->start();
		$lines = $this->load(self::UNBILLED)->lines;
		foreach ($lines as $line) {
			$line->quantity = 0;
			$this->app->entities->flush();
			$this->assertMembers([11, 12], $lines);
		}
	}

	public function testAQueryThatAnotherHolderHasLeftWithoutAResultIsRefused(): void
	{
		$this->start();
		$this->load(self::UNBILLED);
		$this->app->other->exec('UPDATE shape_lines SET quantity = 0');
		$this->assertRefusedBeforeTheHandler();
	}

	public function testSoIsANativeQuery(): void
	{
		$this->start();
		$this->app->entities->find(Basket::class, 1);
		$mapping = (new ResultSetMapping())->addEntityResult(Basket::class, 'b')->addFieldResult('b', 'id', 'id')
			->addJoinedEntityResult(Tag::class, 'm', 'b', 'tags')->addFieldResult('m', 'tag', 'id');
		$sql = "SELECT basket_id AS id, tag_id AS tag FROM shape_links WHERE basket_id = 1 AND tag_id = 'b'";
		$this->app->entities->createNativeQuery($sql, $mapping)->getResult();
		$this->assertRefusedBeforeTheHandler();
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testSoIsAFilterThatHasBeenDisabledSince(bool $isJoined): void
	{
		$this->start();
		$this->app->entities->getFilters()->enable('stock');
		$basket = $isJoined
			? $this->load('JOIN b.lines m WHERE b.id = 1')
			: $this->app->entities->find(Basket::class, 1);
		$basket->lines->initialize();
		$this->app->other->exec(self::NEW_LINES);
		$this->assertMembers([11, 12, 14], $basket->lines);
		$this->app->entities->getFilters()->disable('stock');
		$this->assertRefusedBeforeTheHandler();
	}

	public function testAnEntityThatWasAParameterIsFreed(): void
	{
		$this->start();
		$basket = WeakReference::create($this->app->entities->find(Basket::class, 1));
		$dql = 'SELECT b, m FROM ' . Basket::class . ' b JOIN b.lines m WHERE b = :basket AND m.quantity = 1';
		$this->app->entities->createQuery($dql)->setParameter('basket', $basket->get())->getResult();
		$this->assertMembers([11, 12], $basket->get()->lines);
		$this->app->entities->clear();
		gc_collect_cycles();
		$this->assertNull($basket->get());
	}

	/** Symfony creates every listener together with an event manager whose class it does not know. */
	public function testDoctrinesListenersStayLazy(): void
	{
		$events = $this->shop('sqlite')->entities->getEventManager();
		$listeners = (new ReflectionProperty(ContainerAwareEventManager::class, 'container'))->getValue($events);
		$this->assertInstanceOf(ServiceLocator::class, $listeners);
	}

	private function start(string $driver = 'sqlite'): void
	{
		$this->app = $this->shapes($driver);
		self::fill($this->app);
		$this->app->entities->clear();
		$this->app->other->exec('UPDATE shape_lines SET quantity = 0 WHERE id = 13');
	}

	private function load(string $join): Basket
	{
		return $this->app->entities->createQuery('SELECT b, m FROM ' . Basket::class . " b $join")->getSingleResult();
	}

	/** Compares what a handler finds in the collection. */
	private function assertMembers(array $expected, iterable $members): void
	{
		$this->app->handle(static fn () => null);
		$this->assertEqualsCanonicalizing($expected, array_values(self::ids($members)));
	}

	private function assertRefusedBeforeTheHandler(): void
	{
		$problem = $this->failureOf(fn () => $this->app->handle(static fn () => null));
		$this->assertInstanceOf(OptimisticLockException::class, $problem);
		$this->assertStringContainsString('only a part of ' . Basket::class, $problem->getMessage());
	}
}
