<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence;

use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Messenger\SkipEntityReloadStamp;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Invoice;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\App\Entity\State;
use RedisLock\Symfony\Tests\Fence\App\Work;

/** A controller has seen an open invoice. Another request pays it before the controller's message gets its lock. */
#[Group('fence')]
final class ReloadVersionTest extends FenceTestCase
{
	private const OTHER_PAYS = "UPDATE invoices SET state = 'paid', version = version + 1";

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheLogWarnsOnceForEachClassAndTheHandlerCanCheck(string $driver): void
	{
		$shop = $this->shop($driver);
		[$invoice] = [self::invoice($shop, 1), self::invoice($shop, 2)];
		$shop->other->exec(self::OTHER_PAYS);
		$this->assertSame(State::Paid, $shop->handle(static fn () => $invoice->state));
		$shop->handle(static fn () => null);
		$this->assertSame([['entity' => Invoice::class, 'fields' => 'state']], self::warnings($shop));
		$this->assertNotNull($shop->service('logger')->first('SkipEntityReloadStamp'));
	}

	public function testWithTheStampDoctrineReportsTheConflict(): void
	{
		$shop = $this->shop();
		$invoice = self::invoice($shop, 1);
		$shop->other->exec(self::OTHER_PAYS);
		$pay = new Work(static function () use ($shop, $invoice): void {
			$invoice->state = State::Paid;
			$shop->entities->persist(new Note('payout'));
			$shop->entities->flush();
		});
		$failure = $this->failureOf(static fn () => $shop->dispatch($pay, Shop::stamp(), new SkipEntityReloadStamp()));
		$this->assertSame('OptimisticLockException', Shop::cause($failure));
		$this->assertSame([[], []], [$shop->notes(), self::warnings($shop)]);
	}

	public function testAnUnflushedValueOrAnEntityWithoutAVersionIsNoReasonToWarn(): void
	{
		$shop = $this->shop();
		self::invoice($shop, 1)->state = State::Paid;
		$counter = $shop->entities->find(Counter::class, 1);
		$shop->other->exec(self::OTHER_PAYS);
		$shop->other->exec('UPDATE counters SET n = 5');
		$this->assertSame([5, []], [$shop->handle(static fn () => $counter->n), self::warnings($shop)]);
	}

	private static function invoice(Shop $shop, int $number): Invoice
	{
		$shop->entities->persist($invoice = new Invoice('A', $number));
		$shop->entities->flush();
		return $invoice;
	}

	private static function warnings(Shop $shop): array
	{
		$lines = array_filter($shop->service('logger')->lines, static fn (array $line) => $line['level'] === 'warning');
		return array_column($lines, 'context');
	}
}
