<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\ListWork;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** A message whose #[Locked] has a list of names. */
#[Group('fence')]
final class MessageListTest extends FenceTestCase
{
	private Shop $app;

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testEachLockFencesTheWrites(string $driver): void
	{
		$this->start($driver);
		foreach (['a', 'b'] as $name) {
			$work = new ListWork(fn () => [$this->app->overtake($name), $this->move()]);
			$this->assertRefused(fn () => $this->app->dispatch($work));
			$this->assertSame([[0, 0], [false, false]], [$this->app->counters(), $this->areHeld()]);
			$this->app->service('doctrine')->resetManager();
		}
	}

	#[TestWith(['a', [true, false]])]
	#[TestWith(['b', [false, true]])]
	public function testABusyLockRequeuesTheMessageWithoutItsOtherLock(string $busy, array $held): void
	{
		$rival = $this->start()->lock($busy, 600);
		$rival->acquire();
		$this->app->queue(new ListWork($this->move(...)));
		$this->assertSame(['handled'], array_unique($this->app->consume()));
		$this->assertSame([[0, 0], $held], [$this->app->counters(), $this->areHeld()]);
		$this->assertCount(1, $this->app->column('SELECT id FROM messenger_messages'));
	}

	public function testALockThatAwaitsTheCommitIsKeptIfAnotherIsBusy(): void
	{
		$rival = $this->start('pgsql', ['doctrine_transaction'])->lock('b', 600);
		$rival->acquire();
		$this->app->dispatch(new Work(function () use ($rival): void {
			$this->app->handle($this->move(...));
			$problem = $this->failureOf(fn () => $this->app->dispatch(new ListWork($this->move(...))));
			$this->assertSame([LockHeldElsewhereException::class, 'b'], [$problem::class, $problem->lock]);
			$rival->release();
			$this->assertSame([true, false], $this->areHeld());
			$this->app->dispatch(new ListWork($this->move(...)));
			$this->assertSame([[true, true], [0, 0]], [$this->areHeld(), $this->app->counters()]);
		}));
		$this->assertSame([[false, false], [-2, 2]], [$this->areHeld(), $this->app->counters()]);
	}

	public function testAMiddlewareThatQueuesTheMessageFreesAllItsLocks(): void
	{
		$this->start('sqlite', ['outer']);
		$seen = [];
		$this->app->service('outer')->around = function (Envelope $envelope, Closure $next) use (&$seen): Envelope {
			$seen[] = $this->areHeld();
			$sent = $next($envelope->with(new TransportNamesStamp('async')));
			$seen[] = $this->areHeld();
			return $sent;
		};
		$this->app->dispatch(new ListWork());
		$this->assertSame([[true, true], [false, false]], $seen);
	}

	public function testAFurtherMessageOfAMiddlewareBorrowsTheLockThatBothNeed(): void
	{
		$client = $this->start('sqlite', ['outer']);
		$further = new ListWork($this->move(...));
		$further->names = ['b', 'c'];
		$hook = $this->app->service('outer');
		$hook->around = function (Envelope $envelope, Closure $next) use ($hook, $further, $client): Envelope {
			$hook->around = null;
			$this->app->dispatch($further);
			$this->assertSame([[true, true], false], [$this->areHeld(), $client->inspect('c')['held']]);
			return $next($envelope);
		};
		$this->app->dispatch(new ListWork($this->move(...)));
		$this->assertSame([[false, false], [-2, 2]], [$this->areHeld(), $this->app->counters()]);
	}

	/** @param list<string> $middleware */
	private function start(string $driver = 'sqlite', array $middleware = []): Client
	{
		$this->app = $this->shop($driver, $middleware === [] ? [] : ['middleware' => $middleware]);
		return $this->app->service(Client::class);
	}

	private function move(): void
	{
		$this->app->entities->find(Counter::class, 1)->n--;
		$this->app->entities->find(Counter::class, 2)->n++;
		$this->app->entities->flush();
	}

	/** @return list<bool> for the locks "a" and "b" */
	private function areHeld(): array
	{
		return array_map(fn (string $name) => $this->app->service(Client::class)->inspect($name)['held'], ['a', 'b']);
	}
}
