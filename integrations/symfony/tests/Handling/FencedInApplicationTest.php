<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use Doctrine\ORM\Exception\EntityManagerClosed;
use Doctrine\ORM\OptimisticLockException;
use DomainException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\App\CounterPage;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;

/**
 * Everyday code that uses the service Fenced. One kernel serves all requests of a test, as in a long-running runtime.
 * The tests that begin with "Warned" save the wrong values, as the manual says in bold.
 */
#[Group('fence')]
final class FencedInApplicationTest extends FenceTestCase
{
	private Shop $app;

	protected function tearDown(): void
	{
		CounterPage::$beforeLock = null;
		CounterPage::$afterRead = null;
		unset($this->app);
		parent::tearDown();
	}

	public function testAControllersEntityArgumentIsReloaded(): void
	{
		$this->start();
		CounterPage::$beforeLock = $this->addTenElsewhere(...);
		$this->assertSame([200, [11, 0]], [$this->get(), $this->app->counters()]);
	}

	public function testAFailedRequestLeavesNothingForTheNextOne(): void
	{
		$this->start();
		$this->assertSame(200, $this->get());
		CounterPage::$afterRead = $this->overtake(...);
		$statuses = array_map($this->get(...), [[], ['lock' => 'none'], ['invalid' => 1], []]);
		$this->assertSame([[503, 200, 422, 200], [13, 0]], [$statuses, $this->app->counters()]);
	}

	public function testAListenerAfterTheResponse(): void
	{
		$this->start();
		$this->assertSame([200, [1, 1]], [$this->get(['count' => 1]), $this->app->counters()]);
		$this->assertSame([422, [1, 2]], [$this->get(['count' => 1, 'invalid' => 1]), $this->app->counters()]);

		// The controller catches the loss, so no exception listener reopens the entity manager.
		CounterPage::$afterRead = $this->overtake(...);
		$this->assertInstanceOf(EntityManagerClosed::class, $this->failureOf(fn () => $this->get(['count' => 1])));
		$this->assertSame([11, 2], $this->app->counters());
	}

	#[Group('scheduler')]
	public function testAScheduledTaskRunsAgainInTheWorkerThatWasOvertaken(): void
	{
		$this->start();
		$failures = [];
		$this->app->service('event_dispatcher')->addListener(
			WorkerMessageFailedEvent::class,
			static function (WorkerMessageFailedEvent $event) use (&$failures): void {
				$failures[] = Shop::cause($event->getThrowable());
			},
		);
		CounterPage::$afterRead = $this->overtake(...);
		$this->app->console('messenger:consume scheduler_default --limit=2 --time-limit=60 --sleep=0.05 --no-reset');
		$this->assertSame([['StaleFenceException'], [11, 0]], [$failures, $this->app->counters()]);
	}

	public function testAChangeBeforeTheLockIsRefused(): void
	{
		$this->start();
		$this->counter()->n++;
		$this->addTenElsewhere();
		$problem = $this->failureOf(fn () => $this->fenced(static fn () => null));
		$this->assertInstanceOf(OptimisticLockException::class, $problem);
		$this->assertSame([10, 0], $this->app->counters());
	}

	public function testWarnedAChangeAfterTheLock(): void
	{
		$this->start();
		$counter = $this->fenced(fn (): Counter => $this->counter());
		$this->addTenElsewhere();
		$counter->n++;
		$this->app->entities->flush();
		$this->assertSame([1, 0], $this->app->counters());
	}

	public function testAnEntityWhoseRowWasDeletedBeforeTheLock(): void
	{
		$this->start();
		$counter = $this->counter();
		$this->app->other->exec('DELETE FROM counters WHERE id = 1');
		$this->assertNull($this->fenced(fn () => $this->app->entities->find(Counter::class, 1)));
		$problem = $this->failureOf(fn () => $this->fenced(static fn () => $counter->n++));
		$this->assertInstanceOf(OptimisticLockException::class, $problem);
	}

	/** A form writes the submitted values to its entity before it validates them. */
	public function testWarnedAReturnAfterInvalidValues(): void
	{
		$this->start();
		$this->assertFalse($this->fenced(fn (): bool => ($this->counter()->n = -5) >= 0));
		$this->assertSame([-5, 0], $this->app->counters());
	}

	#[TestWith([true], 'it loads each entity inside the callback')]
	#[TestWith([false], 'refused: it keeps its entities')]
	public function testACommandResetsTheEntityManagerAfterAFailedItem(bool $loadsInside): void
	{
		$this->start();
		if (!$loadsInside) {
			$this->expectExceptionMessage('an earlier failure has detached');
		}
		foreach ([$this->counter(1), $this->counter(2)] as $listed) {
			try {
				$this->fenced(function () use ($listed, $loadsInside): void {
					$counter = $loadsInside ? $this->counter($listed->id) : $listed;
					if ($counter->n++ === 0 && $counter->id === 1) {
						throw new DomainException();
					}
				});
			} catch (DomainException) {
				$this->app->service('doctrine')->resetManager();
			}
		}
		$this->assertSame([0, 1], $this->app->counters());
	}

	private function start(): void
	{
		$this->app = $this->shop('mysql', ['page' => true, 'fenced' => true]);
	}

	private function get(array $query = []): int
	{
		$kernel = $this->app->service('kernel');
		$response = $kernel->handle($request = CounterPage::request($query));
		$kernel->terminate($request, $response);
		return $response->getStatusCode();
	}

	private function fenced(Closure $work): mixed
	{
		return $this->app->service('fenced')->run('a', $work);
	}

	private function counter(int $id = 1): Counter
	{
		return $this->app->entities->find(Counter::class, $id);
	}

	private function overtake(): void
	{
		$this->app->overtake();
		$this->addTenElsewhere();
	}

	private function addTenElsewhere(): void
	{
		$this->app->other->exec('UPDATE counters SET n = n + 10 WHERE id = 1');
	}
}
