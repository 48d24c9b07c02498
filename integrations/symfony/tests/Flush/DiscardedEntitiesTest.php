<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Flush;

use Closure;
use Doctrine\ORM\Exception\EntityManagerClosed;
use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Invoice;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use WeakReference;

/** After a failed call, no change is lost in silence, and none is saved without its lock. */
#[Group('fence')]
final class DiscardedEntitiesTest extends FenceTestCase
{
	private Shop $app;

	protected function setUp(): void
	{
		$this->app = $this->shop('sqlite', ['fenced' => true, 'once' => true]);
	}

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[TestWith(['fenced', 'column'])]
	#[TestWith(['once', 'column'])]
	#[TestWith(['fenced', 'after a check'])]
	#[TestWith(['once', 'after a flush'])]
	#[TestWith(['once', 'collection'])]
	public function testAChangeToAnOldEntityIsRefused(string $service, string $change): void
	{
		$old = $this->counter();
		$this->failAndReset($service);
		$problem = $this->failureOf(fn () => $this->call($service, fn () => [match ($change) {
			'column' => $old->n++,
			'after a check' => [$this->counter(), $old->n++],
			'after a flush' => [$old->n++, $this->counter(2)->n--, $this->app->entities->flush()],
			'collection' => $old->invoices->add(new Invoice('A', 1)),
		}, $this->app->entities->persist(new Note('booked'))]));
		$this->assertStringContainsString('an earlier failure has detached', $problem->getMessage());
		$this->assertSame([[0, 0], []], [$this->app->counters(), $this->app->notes()]);

		// The ID is still free for a corrected call.
		$this->app->service('doctrine')->resetManager();
		$this->call($service, fn () => $this->counter($old->id)->n++);
		$this->assertSame([1, 0], $this->app->counters());
	}

	#[TestWith(['fenced'])]
	#[TestWith(['once'])]
	public function testAlsoIfTheFailedCallIsInsideTheCallback(string $inner): void
	{
		$problem = $this->failureOf(fn () => $this->call('fenced', function () use ($inner): void {
			$old = $this->counter();
			$this->failAndReset($inner);
			$old->n--;
			$this->counter(2)->n++;
		}));
		$this->assertStringContainsString('an earlier failure has detached', $problem->getMessage());
		$this->assertSame([0, 0], $this->app->counters());
	}

	public function testAlsoIfAFailedFlushHasDetachedIt(): void
	{
		$old = $this->counter();
		$duplicate = new Counter();
		$duplicate->id = 2;
		$this->failAndReset('fenced', fn () => $this->app->entities->persist($duplicate));
		$problem = $this->failureOf(fn () => $this->call('fenced', static fn () => $old->n++));
		$this->assertStringContainsString(Counter::class . '::$n', $problem->getMessage());
	}

	#[TestWith(['fenced'])]
	#[TestWith(['once'])]
	public function testAnOldEntityMayFollowAChangeThatIsSaved(string $service): void
	{
		$old = $this->counter();
		$this->failAndReset($service);
		$this->call($service, fn () => $old->n = ++$this->counter()->n, 'entity');
		$this->app->entities->clear();
		$this->call($service, fn () => [$this->app->db->update('counters', ['n' => 2], ['id' => 1]), $old->n++], 'SQL');
		$this->assertSame([2, 0], $this->app->counters());

		$old = WeakReference::create($old);
		gc_collect_cycles();
		$this->assertNull($old->get());
	}

	#[TestWith([false, [0, 0]])]
	#[TestWith([true, [-1, 1]])]
	public function testAnInnerFailureEndsAnOuterCallbackThatHasLostAChange(bool $flushes, array $counters): void
	{
		$transfer = fn () => $this->call('fenced', function () use ($flushes): void {
			$this->counter()->n--;
			if ($flushes) {
				$this->app->entities->flush();
			}
			$this->failAndReset('fenced');
			$this->counter(2)->n++;
		});
		if ($flushes) {
			$transfer();
		} else {
			$this->assertInstanceOf(EntityManagerClosed::class, $this->failureOf($transfer));
		}
		$this->assertSame($counters, $this->app->counters());
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testACallerCannotFlushTheChangeOfARejectedHandler(string $driver): void
	{
		$this->app = $this->shop($driver);
		$write = fn () => [$this->app->overtake(), $this->app->db->executeStatement('UPDATE counters SET n = 9')];
		$this->assertRefused(fn () => $this->app->handle(fn () => [$this->counter(), $write()]));
		$this->assertTrue($this->app->entities->isOpen(), 'this handler has changed nothing');

		$this->assertRefused(fn () => $this->app->handle(fn () => [$this->counter()->n++, $write()]));
		$this->assertInstanceOf(EntityManagerClosed::class, $this->failureOf($this->app->entities->flush(...)));
		$this->assertSame([0, 0], $this->app->counters());
	}

	private function failAndReset(string $service, ?Closure $failure = null): void
	{
		$this->failureOf(fn () => $this->call($service, $failure ?? static fn () => throw new DomainException(), 'b'));
		$this->app->service('doctrine')->resetManager();
	}

	/** @param string $name of the lock or the ID */
	private function call(string $service, Closure $callback, string $name = 'a'): void
	{
		$this->app->service($service)->run($name, $callback);
	}

	private function counter(int $id = 1): Counter
	{
		return $this->app->entities->find(Counter::class, $id);
	}
}
