<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use Doctrine\Common\Collections\ArrayCollection;
use Doctrine\ORM\OptimisticLockException;
use DomainException;
use InvalidArgumentException;
use LogicException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\LostException;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Invoice;
use RedisLock\Symfony\Tests\Fence\App\Entity\State;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Eventually;
use RuntimeException;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;

/** Fenced::run() with a list of locks. */
#[Group('fence')]
final class RunListTest extends FenceTestCase
{
	private Shop $app;

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[TestWith(['pgsql', false])]
	#[TestWith(['mysql', false])]
	#[TestWith(['sqlite', false])]
	#[TestWith(['pgsql', true])]
	public function testRivalsWithOverlappingListsLoseNoUpdate(string $driver, bool $inTransaction): void
	{
		$this->start($driver, $inTransaction ? ['middleware' => ['doctrine_transaction']] : []);
		// Each pair has another lock in common.
		$start = static fn (string $names): Closure => self::worker($names, '10', ...($inTransaction ? ['bus'] : []));
		foreach (array_map($start, ['b,a', 'b,c', 'c,a']) as $end) {
			$this->assertSame(['', 0], $end());
		}
		$this->assertSame([30, 30], $this->app->counters());
	}

	#[TestWith(['a', 'b'])]
	#[TestWith(['b', 'a'])]
	public function testItHoldsNoLockWhileItWaitsForAnother(string $busy, string $free): void
	{
		$client = $this->start();
		$rival = $client->lock($busy, 600);
		$rival->acquire();
		$end = self::worker('a,b', '1');
		try {
			Eventually::true('the worker waits', static fn (): bool => $client->inspect($busy)['waiters']);
			$this->assertFalse($client->inspect($free)['held']);
			// No entity is reloaded until all locks are held.
			$this->assertSame([], $this->app->column('SELECT fence FROM redislock_fences WHERE fence > 0'));
			$this->app->other->exec('UPDATE counters SET n = 10');
		} finally {
			$rival->release();
			$outcome = $end();
		}
		$this->assertSame([['', 0], [11, 11]], [$outcome, $this->app->counters()]);
	}

	/** Otherwise, two locks that others hold in turn may never be free at once. */
	public function testUnderATransactionOfTheBusItKeepsEachLockWhileItWaitsForTheNext(): void
	{
		$client = $this->start('pgsql', ['middleware' => ['doctrine_transaction']]);
		$rival = $client->lock('b', 600);
		$rival->acquire();
		$end = self::worker('b,a', '1', 'bus');
		try {
			Eventually::true('the worker waits', static fn (): bool => $client->inspect('b')['waiters']);
			$this->assertTrue($client->inspect('a')['held']);
		} finally {
			$rival->release();
			$outcome = $end();
		}
		$this->assertSame([['', 0], [1, 1]], [$outcome, $this->app->counters()]);
	}

	public function testACollectionIsAListOfNames(): void
	{
		$this->start();
		$names = new ArrayCollection([3 => 'b', 'x' => 'a']);
		$this->assertSame([true, true], $this->app->service('fenced')->run($names, $this->areHeld(...)));
	}

	public function testAGeneratorIsReadUpToTheFirstNameTooMany(): void
	{
		$this->start();
		$read = 0;
		$names = static function (int $count) use (&$read): iterable {
			for ($read = 1; $read <= $count; $read++) {
				yield 'same key' => "name:$read";
			}
		};
		$run = $this->app->service('fenced')->run(...);
		$this->assertSame(['name:1', 'name:2'], $run($names(2), static fn (...$all) => array_column($all, 'name')));
		$problem = $this->failureOf(fn () => $run($names(PHP_INT_MAX), $this->fail(...)));
		$this->assertSame([InvalidArgumentException::class, 101], [$problem::class, $read]);
	}

	public function testATransactionOfTheBusKeepsAllLocksUntilItsCommit(): void
	{
		$this->start('pgsql', ['middleware' => ['doctrine_transaction']]);
		$this->app->dispatch(new Work(function (): void {
			$this->locked(['b', 'a'], $this->move(...));
			$this->locked(['a', 'b'], $this->move(...));
			$this->assertSame([[true, true], [0, 0]], [$this->areHeld(), $this->app->counters()]);
		}));
		$this->assertSame([[false, false], [-2, 2]], [$this->areHeld(), $this->app->counters()]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheLossOfAnyLockRejectsTheFlushAndOnceAndTheRetryRunsOnce(string $driver): void
	{
		$this->start($driver);
		$names = ['b', 'c', 'a'];
		$once = fn (MessageLock $lock): bool => $lock->once('transfer', $this->move(...));
		foreach ($names as $lost) {
			foreach ([$this->move(...), $once] as $work) {
				$late = fn (MessageLock $lock) => $this->app->overtake($lost) ? $work($lock) : null;
				$this->assertInstanceOf(LostException::class, $this->failureOf(fn () => $this->locked($names, $late)));
				$this->assertSame([[0, 0], [false, false]], [$this->app->counters(), $this->areHeld()]);
				$this->app->service('doctrine')->resetManager();
			}
		}
		$this->assertSame([true, false], [$this->locked($names, $once), $this->locked($names, $once)]);
		$this->assertSame([-1, 1], $this->app->counters());
	}

	public function testAWorkerRetriesAfterALossAndItsNextMessageFindsNothingLeft(): void
	{
		$this->start('pgsql');
		$attempts = 0;
		$transfer = function (MessageLock $lock) use (&$attempts): void {
			if (++$attempts === 1) {
				$this->app->overtake('a');
			}
			$lock->once('transfer', $this->move(...));
		};
		$this->app->queue(new Work(fn () => $this->locked(['a', 'b'], $transfer)));
		$this->app->queue(new Work(function (): void {
			$this->assertSame([], $this->app->service(Checkpoints::class)->locks());
			$this->app->db->executeStatement('UPDATE counters SET n = n + 10');
		}));
		$this->assertSame(['StaleFenceException', 'handled', 'handled'], $this->app->consume());
		$this->assertSame([9, 11], $this->app->counters());
	}

	#[TestWith(['invoice:A-41', 'z'])]
	#[TestWith(['invoice:A-41', 'a'])]
	#[TestWith(['counter:2', 'z'])]
	public function testEachNameTellsTheReloadWhatTheWorkIsAbout(string $name, string $other): void
	{
		$this->start();
		$this->app->entities->persist(new Invoice('A', 41, $this->app->entities->find(Counter::class, 2)));
		$this->app->entities->flush();
		$this->app->other->exec("UPDATE invoices SET state = 'paid', version = version + 1");
		$seen = null;
		$look = function () use (&$seen): void {
			$seen = $this->app->entities->getRepository(Invoice::class)->findAll()[0]->state;
		};
		// As under that name alone, the callback sees the payment, and is refused because it lacks a refresh().
		$problem = $this->failureOf(fn () => $this->locked([$name, $other], $look));
		$this->assertSame([State::Paid, OptimisticLockException::class], [$seen, $problem::class]);
	}

	public function testTheCallbackGetsItsLocksInTheOrderOfTheList(): void
	{
		$this->start();
		$names = static fn (MessageLock ...$locks): array => array_column($locks, 'name');
		$hundred = array_map(strval(...), range(100, 1));
		foreach ([['b', 'a', 'b'], ['to' => 'b', 'from' => 'a'], ['7', '07', '7.0'], $hundred] as $list) {
			$this->assertSame(array_values($list), $this->locked($list, $names));
		}
	}

	public function testEachLockOfTheCallbackStandsForAllOfThem(): void
	{
		$client = $this->start();
		$rival = $client->lock('b', 600);
		$work = function (MessageLock $a, MessageLock $b) use ($client, $rival): void {
			$client->forceRelease('b');
			$rival->acquire();
			$b->renew();
			$this->assertFalse($a->isHeld());
			$a->checkpoint();
			$this->fail('The callback has gone on.');
		};
		$this->assertInstanceOf(LostException::class, $this->failureOf(fn () => $this->locked(['a', 'b'], $work)));
	}

	public function testABadListIsRefusedBeforeAnyLock(): void
	{
		$client = $this->start();
		$lists = [
			'different names, not 0' => [],
			'different names, not 101' => array_map(strval(...), range(0, 100)),
			'type int' => ['a', 7],
			'type null' => ['a', null],
			'type array' => [['a', 'b']],
		];
		foreach ($lists as $message => $names) {
			$problem = $this->failureOf(fn () => $this->locked($names, $this->move(...)));
			$this->assertInstanceOf(InvalidArgumentException::class, $problem);
			$this->assertStringContainsString($message, $problem->getMessage());
		}
		$problem = $this->failureOf(fn () => $this->locked(['a', ''], $this->move(...)));
		$this->assertSame('The lock name must not be empty.', $problem->getMessage());
		$inTransaction = fn () => $this->app->db->transactional(fn () => $this->locked(['a', 'b'], $this->move(...)));
		$this->assertInstanceOf(LogicException::class, $this->failureOf($inTransaction));
		$this->assertNull($client->inspect('a')['fence']);
	}

	public function testALockThatStaysBusyLeavesTheCallersEntitiesAlone(): void
	{
		$rival = $this->start()->lock('b', 600);
		$rival->acquire();
		$counter = $this->app->entities->find(Counter::class, 1);
		$counter->n = 5;
		$problem = $this->failureOf(fn () => $this->locked(['a', 'b'], $this->move(...)));
		$this->assertInstanceOf(LockHeldElsewhereException::class, $problem);
		$this->assertSame('b', $problem->lock);
		$this->app->entities->flush();
		$this->assertSame([[5, 0], [false, true]], [$this->app->counters(), $this->areHeld()]);
	}

	public function testABusyLockInTheCallbackRepeatsNothing(): void
	{
		$this->start();
		$work = function (): void {
			$this->app->db->executeStatement('UPDATE counters SET n = n + 1');
			$this->locked(['b', 'c'], $this->move(...));
		};
		$problem = $this->failureOf(fn () => $this->locked(['a', 'b'], $work));
		$this->assertSame([RuntimeException::class, [1, 1]], [$problem::class, $this->app->counters()]);
	}

	public function testAFailedCallbackSavesNothingAndADeferredMessageFindsAllLocksFree(): void
	{
		$this->start();
		$fail = fn () => $this->locked(['a', 'b'], fn () => [$this->move(), throw new DomainException()]);
		$this->assertInstanceOf(DomainException::class, $this->failureOf($fail));
		$this->app->service('doctrine')->resetManager();
		$seen = null;
		$deferred = new Work(function () use (&$seen): void {
			$seen = [$this->areHeld(), $this->app->counters()];
		});
		$defer = fn () => $this->app->dispatch($deferred, new DispatchAfterCurrentBusStamp());
		$this->locked(['a', 'b'], fn () => [$this->move(), $defer()]);
		$this->assertSame([[false, false], [-1, 1]], $seen);
	}

	/** @param array<string, mixed> $settings */
	private function start(string $driver = 'sqlite', array $settings = []): Client
	{
		$this->app = $this->shop($driver, ['fenced' => true] + $settings);
		return $this->app->service(Client::class);
	}

	/** @param array<mixed> $names */
	private function locked(array $names, Closure $work): mixed
	{
		return $this->app->service('fenced')->run($names, $work, wait: 0.01, ttl: 3600.0);
	}

	private function move(): void
	{
		$this->app->entities->find(Counter::class, 1)->n--;
		$this->app->entities->find(Counter::class, 2)->n++;
	}

	/** @return list<bool> for the locks "a" and "b" */
	private function areHeld(): array
	{
		return array_map(fn (string $name) => $this->app->service(Client::class)->inspect($name)['held'], ['a', 'b']);
	}

	/** @return Closure(): array{string, int} waits for the process, and returns its output and its exit status */
	private static function worker(string ...$arguments): Closure
	{
		$command = Shop::command('list-worker.php', ...$arguments);
		$process = proc_open($command, [1 => ['pipe', 'w'], ['redirect', 1]], $pipes);
		return static fn (): array => [stream_get_contents($pipes[1]), proc_close($process)];
	}
}
