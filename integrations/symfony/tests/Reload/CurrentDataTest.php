<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Reload;

use Doctrine\DBAL\Connection;
use Doctrine\ORM\EntityManagerInterface as Entities;
use Doctrine\ORM\OptimisticLockException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\App\Entity\Card;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Invoice;
use RedisLock\Symfony\Tests\Fence\App\Entity\State;
use RedisLock\Symfony\Tests\Fence\App\OnlyZero;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** A fenced handler sees what the previous holder wrote, despite the identity map and a replica. */
#[Group('fence')]
final class CurrentDataTest extends FenceTestCase
{
	private static function increment(Connection $db, Entities $entities): void
	{
		$entities->find(Counter::class, 1)->n++;
		$entities->flush();
	}

	private static function invoice(Shop $shop, int $number = 1): Invoice
	{
		$shop->entities->persist($invoice = new Invoice('A', $number, $shop->entities->find(Counter::class, 1)));
		$shop->entities->flush();
		return $invoice;
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAnEntityThatTheSenderLoaded(string $driver): void
	{
		$shop = $this->shop($driver);
		$counter = $shop->entities->find(Counter::class, 1);
		$shop->other->exec('UPDATE counters SET n = 1');
		$shop->handle(self::increment(...));
		$this->assertSame([[2, 1], 2], [$shop->counters(), $counter->n]);
	}

	public function testTheSendersUnflushedWorkIsKept(): void
	{
		$shop = $this->shop();
		$shop->entities->find(Counter::class, 2)->n = 7;
		$shop->entities->persist(new Invoice('A', 1, $shop->entities->getReference(Counter::class, 1)));
		$shop->other->exec('UPDATE counters SET n = 1 WHERE id = 1');
		$shop->handle(self::increment(...));
		$this->assertSame([[2, 7], [1]], [$shop->counters(), $shop->column('SELECT counter_id FROM invoices')]);
	}

	public function testTheSendersChangeStillFailsItsOptimisticLock(): void
	{
		$shop = $this->shop();
		self::invoice($shop)->state = State::Paid;
		$shop->other->exec('UPDATE invoices SET version = 2');
		$problem = $this->failureOf(static fn () => $shop->handle(static fn ($db, $entities) => $entities->flush()));
		$this->assertInstanceOf(OptimisticLockException::class, $problem->getPrevious());
	}

	public function testALoadedCollection(): void
	{
		$shop = $this->shop();
		self::invoice($shop);
		$shop->entities->clear();
		[$first, $second] = $shop->entities->getRepository(Counter::class)->findBy([], ['id' => 'ASC']);
		$this->assertCount(1, $first->invoices->toArray());
		$this->assertCount(0, $second->invoices->toArray());
		$second->invoices->add($unflushed = new Invoice('B', 1, $second));
		$shop->other->exec('UPDATE invoices SET counter_id = NULL');
		$seen = $shop->handle(static fn () => [$first->invoices->toArray(), $second->invoices->toArray()]);
		$this->assertSame([[], [$unflushed]], $seen);
	}

	public function testAnEntityThatWasDeletedIsNotFound(): void
	{
		$shop = $this->shop();
		$shop->entities->find(Counter::class, 1);
		$shop->other->exec('DELETE FROM counters WHERE id = 1');
		$this->assertNull($shop->handle(static fn ($db, Entities $entities) => $entities->find(Counter::class, 1)));
		$shop->entities->flush();
		$this->assertSame([0], $shop->counters());
	}

	public function testAFilterKeepsNoEntityStale(): void
	{
		$shop = $this->shop();
		$shop->entities->getConfiguration()->addFilter('zero', OnlyZero::class);
		$shop->entities->getFilters()->enable('zero')->setParameter('zero', 0);
		$shop->entities->getRepository(Counter::class)->findAll();
		$shop->other->exec('UPDATE counters SET n = 5 WHERE id = 1; DELETE FROM counters WHERE id = 2');
		$shop->handle(self::increment(...));
		$this->assertSame([6], $shop->counters());
		$this->assertNull($shop->entities->find(Counter::class, 2));
		$this->assertSame([], $shop->entities->getRepository(Counter::class)->findAll(), 'the filter is still on');
	}

	public function testACollectionThatTheSenderCleared(): void
	{
		$shop = $this->shop();
		$shop->other->exec("INSERT INTO cards (counter_id, parent_id) VALUES (1, NULL), (2, 1);
			INSERT INTO notes (id, body) VALUES (1, 'kept'); INSERT INTO card_notes (card_id, note_id) VALUES (1, 1)");
		$card = $shop->entities->find(Card::class, 1);
		$note = $card->notes->first();
		$card->notes->clear();
		$card->children->clear();
		$seen = $shop->handle(static function (Connection $db, Entities $entities) use ($card, $note): array {
			$seen = [count($card->notes), count($card->children)];
			if (!$card->notes->contains($note)) {
				$card->notes->add($note);
			}
			$entities->flush();
			return $seen;
		});
		$this->assertSame([[0, 0], [1]], [$seen, $shop->column('SELECT note_id FROM card_notes')]);

		$shop->other->exec('INSERT INTO cards (counter_id, parent_id) VALUES (2, 1)');
		$this->assertSame(1, $shop->handle(static fn () => count($card->children)), 'after the flush it loads again');
	}

	public function testAReferenceToAnEntityWhoseIdIsAnEntity(): void
	{
		$shop = $this->shop();
		$shop->other->exec('INSERT INTO cards (counter_id) VALUES (1), (2)');
		$card = $shop->entities->find(Card::class, 1);
		$shop->other->exec('UPDATE cards SET parent_id = 2 WHERE counter_id = 1');
		$this->assertSame(2, $shop->handle(static fn () => $card->parent->counter->id));
	}

	public function testManyEntitiesTakeFewQueries(): void
	{
		$shop = $this->shop('sqlite', ['connections' => ['default' => ['logging' => true]]]);
		$shop->other->exec('INSERT INTO counters (id, n) VALUES (' . implode(', 0), (', range(3, 600)) . ', 0)');
		$counters = $shop->entities->getRepository(Counter::class)->findAll();
		$shop->other->exec('UPDATE counters SET n = 1');
		$log = $shop->service('logger');
		$log->lines = [];
		$shop->handle(static fn () => null);
		$this->assertSame(600, array_sum(array_column($counters, 'n')));
		$this->assertCount(2, preg_grep('/^Executing/', array_column($log->lines, 'message')));
	}

	public function testAHandlerReadsFromThePrimary(): void
	{
		$replica = sys_get_temp_dir() . '/replica-' . getmypid();
		$this->shop('sqlite')->other->exec("VACUUM INTO '$replica'");
		$replicas = ['driver' => 'pdo_sqlite', 'replicas' => ['old' => ['path' => $replica]], 'keep_replica' => true];
		try {
			$shop = $this->shop('sqlite', ['connections' => ['default' => $replicas]]);
			$shop->other->exec('UPDATE counters SET n = 1');
			$shop->db->ensureConnectedToReplica();
			$this->assertSame(0, $shop->entities->find(Counter::class, 1)->n);
			$shop->handle(self::increment(...));
			$this->assertSame([2, 1], $shop->counters());
		} finally {
			unlink($replica);
		}
	}
}
