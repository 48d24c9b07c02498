<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Reload;

use Closure;
use Doctrine\ORM\OptimisticLockException;
use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Messenger\SkipEntityReloadStamp;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Invoice;
use RedisLock\Symfony\Tests\Fence\App\Entity\Money;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\App\Entity\State;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Shapes\Contract;
use RedisLock\Symfony\Tests\Fence\Shapes\Instalment;
use RedisLock\Symfony\Tests\Fence\Shapes\ShapesTestCase;
use RedisLock\Symfony\Tests\Fence\Shapes\Stage;
use RedisLock\Symfony\Tests\Fence\Shop;

/** A controller has seen an open invoice. Another request pays it before the controller gets its lock. */
#[Group('fence')]
final class ReloadVersionTest extends ShapesTestCase
{
	private const OTHER_PAYS = "UPDATE invoices SET state = 'paid', version = version + 1 WHERE number = 41";

	private Shop $app;

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAHandlerWhoseLockNamesTheInvoiceCannotPayItAgain(string $driver): void
	{
		$this->start($driver);
		$handler = fn () => [$this->pay($this->invoice()), $this->app->entities->flush()];
		$this->assertConflict(fn () => $this->app->handle($handler, Shop::stamp('invoice:A-41')));
	}

	#[TestWith(['entity'])]
	#[TestWith(['ID'])]
	public function testNorCanACallbackThatHasTheInvoiceOrItsId(string $what): void
	{
		$this->start();
		$invoice = $this->invoice();
		$id = ['series' => 'A', 'number' => 41];
		$this->assertConflict(fn () => $this->fenced($what === 'entity'
			? fn () => $this->pay($invoice)
			: fn ($lock) => $lock->once('id', fn () => $this->pay($this->app->entities->find(Invoice::class, $id)))));
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testDoctrineRefusesAnInvoiceThatNothingNames(string $driver): void
	{
		$this->start($driver);
		$this->assertConflict(fn () => $this->fenced(fn () => $this->pay($this->invoice()), 'customer:7'));
	}

	#[TestWith(['counter:2'])]
	#[TestWith(['billing-2'])]
	#[TestWith(['author:shop'])]
	public function testAnInvoiceThatRefersToWhatTheLockNamesIsReloadedAndChecked(string $name): void
	{
		$this->start();
		$check = fn () => [$this->assertSame(State::Paid, $this->invoice()->state), $this->pay($this->invoice())];
		$this->assertConflict(fn () => $this->fenced($check, $name));
	}

	/** The invoices refer to counter 2. */
	#[TestWith(['invoice:2'])]
	#[TestWith(['shop:invoices:2'])]
	#[TestWith(['counter:1'])]
	public function testTheLockOfAnotherRowMayRecordItsPayment(string $name): void
	{
		$this->start();
		$amount = 2;
		$this->fenced(fn () => $this->note("paid $amount"), $name);
		$this->assertSame([['paid 2'], State::Open], [$this->app->notes(), $this->invoice()->state]);
	}

	public function testWorkThatClaimsTheInvoiceWithAFlushDoesNotGoOnToPay(): void
	{
		$this->start();
		$claim = fn () => [$this->invoice()->state = State::Paid, $this->app->entities->flush(), $this->fail('Paid')];
		$this->assertConflict(fn () => $this->fenced($claim, 'invoice:A:41'));
	}

	#[TestWith(['run'])]
	#[TestWith(['once'])]
	#[TestWith(['handler'])]
	#[TestWith(['handler', ['doctrine_transaction']])]
	public function testAClaimThatLeavesNothingToFlushIsRefused(string $way, array $middleware = []): void
	{
		$this->start(middleware: $middleware);
		$claim = fn () => $this->invoice()->state = State::Paid;
		$this->assertConflict(fn () => match ($way) {
			'run' => $this->fenced($claim, 'invoice:A:41'),
			'once' => $this->fenced(static fn ($lock) => $lock->once('claim', $claim), 'invoice:A:41'),
			'handler' => $this->app->handle($claim, Shop::stamp('invoice:A-41')),
		});
	}

	public function testTheRefusalEndsWithTheLock(): void
	{
		$this->start();
		$check = fn () => $this->invoice()->state === State::Paid ? throw new DomainException('Paid') : null;
		$problem = $this->failureOf(fn () => $this->fenced($check, 'invoice:A:41'));
		$this->assertInstanceOf(DomainException::class, $problem);
		$this->note('declined');
		$this->app->entities->flush();
		$this->assertSame(['declined'], $this->app->notes());
	}

	public function testAReadOnlyInvoiceNeedsNoRefresh(): void
	{
		$this->start();
		$this->app->entities->getUnitOfWork()->markReadOnly($this->invoice());
		$this->fenced(fn () => $this->note($this->invoice()->state->value), 'invoice:A:41');
		$this->assertSame(['paid'], $this->app->notes());
	}

	public function testANewRowMayReferToAnEntityThatNothingNames(): void
	{
		$this->app = $this->shapes();
		self::fill($this->app);
		$this->app->other->exec('UPDATE shape_contracts SET fee = 0, version = 2');
		$this->app->handle(static function ($db, $entities): void {
			$entities->persist(new Instalment(1, $entities->find(Contract::class, 1)));
			$entities->flush();
		}, Shop::stamp('fees'));
		$this->assertCount(1, $this->app->column('SELECT id FROM shape_instalments'));
	}

	public function testAPayoutWithSqlIsRolledBack(): void
	{
		$this->start();
		$invoice = $this->invoice();
		$pay = fn () => [$invoice->state = State::Paid, $this->app->db->insert('notes', ['body' => 'payout'])];
		$this->assertConflict(fn () => $this->fenced(static fn ($lock) => $lock->once('pay', $pay)));
	}

	public function testAnOuterLockAndAnEarlierReloadCountToo(): void
	{
		$this->start();
		$this->fenced(static fn () => null);
		$inner = fn () => $this->fenced(fn () => $this->pay($this->invoice()));
		$this->assertConflict(fn () => $this->fenced($inner, 'invoice:A:41'));
	}

	public function testNorCanAFlushThatLinksANewRowToTheEntity(): void
	{
		$this->app = $this->shapes();
		self::fill($this->app);
		$this->app->other->exec('UPDATE shape_contracts SET fee = 0, version = 2');
		$this->assertConflict(fn () => $this->app->handle(function ($db, $entities): void {
			$contract = $entities->find(Contract::class, 1);
			$contract->fee = 0;
			$entities->persist(new Instalment(1, $contract));
			$entities->flush();
		}, Shop::stamp('fees')));
		$this->assertSame([], $this->app->column('SELECT id FROM shape_instalments'));
	}

	public function testNorCanAHandlerWhoseLockHasAUniqueValueOfTheEntity(): void
	{
		$this->app = $this->shapes();
		self::fill($this->app);
		$this->app->other->exec("UPDATE shape_contracts SET fee = 0, version = 2, reference = 'C-X'");
		$this->assertConflict(fn () => $this->app->handle(function ($db, $entities): void {
			$entities->getRepository(Contract::class)->findOneBy(['reference' => 'C-X'])->fee = 0;
			$this->note('refund');
			$entities->flush();
		}, Shop::stamp('contract:C-X')));
	}

	public function testAnEnumIsNotTakenForAText(): void
	{
		$this->app = $this->shapes();
		self::fill($this->app);
		$this->app->other->exec("UPDATE shape_contracts SET stage = 'signed', version = 2");
		$contract = $this->app->entities->find(Contract::class, 1);
		$sign = fn () => [$contract->stage = Stage::Signed, $this->note('bonus'), $this->app->entities->flush()];
		$this->assertConflict(fn () => $this->app->handle($sign, Shop::stamp('contract:1')));
	}

	public function testAHandlerThatLeavesTheFlushToItsSenderCannotPayAgain(): void
	{
		$this->start();
		$pay = fn () => $this->pay($this->invoice());
		$this->assertConflict(fn () => $this->app->handle($pay, Shop::stamp('invoice:A-41')));
	}

	/** Its sender would repeat the statement. */
	public function testAHandlerThatHasCommittedSqlIsNotRefusedAndNorIsItsSender(): void
	{
		$this->start();
		$this->app->handle(static fn ($db) => $db->insert('notes', ['body' => 'fee']), Shop::stamp('invoice:A-41'));
		$this->app->handle(fn () => $this->pay($this->invoice(4)), Shop::stamp('invoice:A-4'));
		$this->app->entities->flush();
		$this->assertSame(['fee', 'payout 4'], $this->app->notes());
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAnAssignedTextIsNoticedUnderAnyLockAndAReadIsNot(string $driver): void
	{
		$this->start($driver, "UPDATE invoices SET total_currency = 'USD', version = 2");
		$this->fenced(fn () => $this->note($this->invoice()->total->currency), 'invoice:A:41');
		$assign = fn () => [$this->invoice()->total = new Money(100, 'USD'), $this->note('payout')];
		$this->assertConflict(fn () => $this->fenced($assign), ['USD']);
	}

	/** The record of a payment must not depend on another invoice that the process happens to have loaded. */
	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testALoopPaysTheOtherInvoicesAndChecksAgain(string $driver): void
	{
		$this->start($driver);
		foreach ([$this->invoice(4), $this->invoice(), $this->invoice(410)] as $invoice) {
			$this->fenced(function () use ($invoice): void {
				$this->app->entities->refresh($invoice);
				if ($invoice->state !== State::Paid) {
					$this->pay($invoice);
				}
			}, "A:$invoice->number");
		}
		$this->note('done');
		$this->app->entities->flush();
		$this->assertSame(['done', 'payout 4', 'payout 410'], $this->app->notes());
	}

	public function testACallbackThatRefreshesTheInvoiceMayWriteAnything(): void
	{
		$this->start();
		$invoice = $this->invoice();
		$this->fenced(fn () => [$this->app->entities->refresh($invoice), $this->note('already paid')]);
		$this->assertSame(['already paid'], $this->app->notes());
	}

	public function testWithTheStampDoctrineReportsTheConflict(): void
	{
		$this->start();
		$pay = new Work(fn () => [$this->pay($this->invoice()), $this->app->entities->flush()]);
		$this->assertConflict(fn () => $this->app->dispatch($pay, Shop::stamp(), new SkipEntityReloadStamp()));
	}

	private function start(string $driver = 'sqlite', string $change = self::OTHER_PAYS, array $middleware = []): void
	{
		$this->app = $this->shop($driver, array_filter(['fenced' => true, 'middleware' => $middleware]));
		$counter = $this->app->entities->find(Counter::class, 2);
		foreach ([4, 41, 410] as $number) {
			$this->app->entities->persist(new Invoice('A', $number, $counter));
		}
		$this->app->entities->flush();
		$this->app->other->exec($change);
	}

	private function fenced(Closure $work, string $name = 'payouts'): mixed
	{
		return $this->app->service('fenced')->run($name, $work);
	}

	private function invoice(int $number = 41): Invoice
	{
		return $this->app->entities->find(Invoice::class, ['series' => 'A', 'number' => $number]);
	}

	private function pay(Invoice $invoice): void
	{
		$invoice->state = State::Paid;
		$this->note("payout $invoice->number");
	}

	private function note(string $body): void
	{
		$this->app->entities->persist(new Note($body));
	}

	private function assertConflict(Closure $work, array $notes = []): void
	{
		$problem = $this->failureOf($work);
		$this->assertInstanceOf(OptimisticLockException::class, $problem->getPrevious() ?? $problem);
		$this->assertSame([$notes, false], [$this->app->notes(), $this->app->entities->isOpen()]);
	}
}
