<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use DomainException;
use Error;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\BatchHandler;
use RedisLock\Symfony\Tests\Fence\App\BatchWork;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;

/** One worker receives a message whose lock belongs to a message that waits in a batch. */
#[Group('fence')]
final class BatchOrderTest extends FenceTestCase
{
	/** @var list<int> */
	private array $order = [];

	#[TestWith([true, []])]
	#[TestWith([false, []])]
	#[TestWith([true, ['doctrine_transaction']])]
	public function testTheMessagesOfOneLockKeepTheirOrder(bool $isFenced, array $middleware): void
	{
		$shop = $this->shop(settings: ['middleware' => $middleware]);
		foreach (range(1, 5) as $number) {
			$work = new Work(fn () => $this->order[] = $number);
			$shop->queue($number === 3 ? $work : new BatchWork($work), Shop::stamp('a', $isFenced));
		}
		$this->assertSame([array_fill(0, 5, 'handled'), range(1, 5)], [$shop->consume(), $this->order]);
		$this->assertNull($shop->service('logger')->first('was requeued'));
	}

	public function testAnotherLockLeavesTheBatchWaiting(): void
	{
		$shop = $this->shop();
		$shop->queue(new BatchWork(new Work(fn () => $this->order[] = 1)), Shop::stamp('a'));
		$shop->queue(new Work(fn () => $this->order[] = 2), Shop::stamp('b'));
		$this->assertSame([['handled', 'handled'], [2, 1]], [$shop->consume(), $this->order]);
	}

	public function testAMessageWithDropIfHeldIsStillDropped(): void
	{
		$shop = $this->shop();
		foreach ([1, 2] as $number) {
			$work = new BatchWork(new Work(fn () => $this->order[] = $number));
			$shop->queue($work, new LockStamp('a', dropIfHeld: true));
		}
		$this->assertSame([['handled', 'handled'], [1]], [$shop->consume(), $this->order]);
	}

	public function testTheNextMessageGetsNoEntityOfTheBatch(): void
	{
		$shop = $this->shop();
		$load = static fn ($db, $entities) => $entities->find(Counter::class, 1);
		$shop->queue(new BatchWork(new Work($load)), Shop::stamp('a', false));
		$count = fn ($db, $entities) => $this->order[] = $entities->getUnitOfWork()->size();
		$shop->queue(new Work($count), Shop::stamp('a', false));
		$this->assertSame([['handled', 'handled'], [0]], [$shop->consume(), $this->order]);
	}

	#[TestWith(['an exception', 'DomainException'])]
	#[TestWith(['a failed flush', 'PDOException'])]
	#[TestWith(['a deferred message', 'DomainException'])]
	public function testAFailedBatchIsRetriedAndSparesTheNextMessage(string $cause, string $fate): void
	{
		$shop = $this->shop();
		$attempts = 0;
		$first = static function ($db, $entities) use ($shop, $cause, &$attempts): void {
			if ($attempts++ > 0) {
				return;
			}
			$entities->persist(new Note('failed'));
			$fail = static fn () => throw new DomainException();
			match ($cause) {
				'an exception' => $fail(),
				'a failed flush' => [$entities->persist(new Note('failed')), $entities->flush()],
				'a deferred message' => $shop->dispatch(new Work($fail), new DispatchAfterCurrentBusStamp()),
			};
		};
		$shop->queue(new BatchWork(new Work($first)), Shop::stamp());
		$next = static fn ($db, $entities) => [$entities->persist(new Note('next')), $entities->flush()];
		$shop->queue(new Work($next), Shop::stamp());
		$failures = array_values(array_diff($shop->consume(), ['handled']));
		$this->assertSame([[$fate], ['next']], [$failures, $shop->notes()]);
		$this->assertSame([2, []], [$attempts, $shop->column('SELECT id FROM messenger_messages')]);
	}

	#[TestWith([true, []])]
	#[TestWith([false, []])]
	#[TestWith([true, ['doctrine_transaction']])]
	#[TestWith([false, ['doctrine_transaction']])]
	public function testAFailedDeferredMessageOnlyRepeatsTheLastOfItsBatch(bool $isFenced, array $middleware): void
	{
		$shop = $this->shop(settings: ['middleware' => $middleware]);
		$shop->service(BatchHandler::class)->size = 3;
		$second = function () use ($shop): void {
			if ($this->order === [1]) {
				$failing = new Work(static fn () => throw new DomainException());
				$shop->dispatch($failing, new DispatchAfterCurrentBusStamp());
			}
			$this->order[] = 2;
		};
		$shop->queue(new BatchWork(new Work(fn () => $this->order[] = 1)), Shop::stamp('a', $isFenced));
		$shop->queue(new BatchWork(new Work($second)), Shop::stamp('b', $isFenced));
		$shop->queue(new Work(fn () => $this->order[] = 3), Shop::stamp('a', $isFenced));
		$fates = $shop->consume();
		$this->assertSame([[1, 2, 3, 2], ['handled', 'DomainException', 'handled', 'handled']], [$this->order, $fates]);
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testAnExceptionAfterAllAcknowledgementsIsLoggedAndRepeatsNothing(bool $isFenced): void
	{
		$shop = $this->shop();
		$shop->service(BatchHandler::class)->size = 3;
		$shop->service(BatchHandler::class)->atEnd = static fn () => throw new DomainException();
		$shop->queue(new BatchWork(new Work(fn () => $this->order[] = 1)), Shop::stamp('a', $isFenced));
		$shop->queue(new BatchWork(new Work(fn () => $this->order[] = 2)), Shop::stamp('b', $isFenced));
		$shop->queue(new Work(fn () => $this->order[] = 3), Shop::stamp('a', $isFenced));
		$this->assertSame([['handled', 'handled', 'handled'], [1, 2, 3]], [$shop->consume(), $this->order]);
		$this->assertNotNull($shop->service('logger')->first('was processed early'));
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testAnAcknowledgedBatchThatTheBusRollsBackIsRetried(bool $isFenced): void
	{
		$shop = $this->shop(settings: ['middleware' => ['doctrine_transaction']]);
		$bodies = ['twin', 'twin', 'first'];
		$first = static function ($db, $entities) use (&$bodies): void {
			foreach (array_splice($bodies, 0, 2) as $body) {
				$entities->persist(new Note($body));
			}
		};
		$shop->queue(new BatchWork(new Work($first)), Shop::stamp('a', $isFenced));
		$shop->queue(new Work(), Shop::stamp('a', $isFenced));
		$this->assertSame([['PDOException', 'handled', 'handled'], ['first']], [$shop->consume(), $shop->notes()]);
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testACommittedMessageIsNotRepeatedIfItsBatchThenThrows(bool $isFenced): void
	{
		$shop = $this->shop();
		$shop->service(BatchHandler::class)->size = 3;
		$attempts = 0;
		$second = function () use (&$attempts): void {
			// The handler does not catch an Error.
			$this->order[] = $attempts++ === 0 ? throw new Error() : 2;
		};
		$shop->queue(new BatchWork(new Work(fn () => $this->order[] = 1)), Shop::stamp('a', $isFenced));
		$shop->queue(new BatchWork(new Work($second)), Shop::stamp('b', $isFenced));
		$shop->queue(new Work(fn () => $this->order[] = 3), Shop::stamp('b', $isFenced));
		// As in production. Otherwise, the trace keeps an Acknowledger, which throws whenever it is destroyed.
		$before = ini_set('zend.exception_ignore_args', '1');
		try {
			$shop->consume();
		} finally {
			ini_set('zend.exception_ignore_args', $before);
		}
		$this->assertSame([[1, 3, 2], []], [$this->order, $shop->column('SELECT id FROM messenger_messages')]);
	}
}
