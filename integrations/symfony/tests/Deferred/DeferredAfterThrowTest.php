<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Deferred;

use Closure;
use Doctrine\ORM\Events;
use DomainException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;

/** A callback of run() defers messages, and then throws. Only those of committed work are sent. */
#[Group('fence')]
final class DeferredAfterThrowTest extends FenceTestCase
{
	private Shop $app;

	/** @var list<string> */
	private array $sent = [];

	/** @var array<string, string> the message that the listener for each of Doctrine's events defers next */
	private array $raised = [];

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[TestWith(['change flush A', 'A'])]
	#[TestWith(['change A flush', 'A'])]
	#[TestWith(['A change flush', 'A'])]
	#[TestWith(['sql A', 'A'])]
	#[TestWith(['A sql', 'A'])]
	#[TestWith(['A', ''])]
	#[TestWith(['change A', ''])]
	#[TestWith(['A change', ''])]
	#[TestWith(['change flush A change B', 'A'])]
	#[TestWith(['change postFlush:A flush change B', 'A'])]
	#[TestWith(['change onFlush:A flush change onFlush:B broken', 'A'])]
	#[TestWith(['change flush A broken', 'A'])]
	#[TestWith(['begin change postFlush:A flush commit', 'A'])]
	#[TestWith(['begin change postFlush:A flush rollback', ''])]
	#[TestWith(['change A begin flush rollback', ''])]
	#[TestWith(['A begin sql rollback', ''])]
	#[TestWith(['begin sql A begin sql B rollback commit C', 'A C'])]
	public function testOnlyTheMessagesOfCommittedWorkAreSent(string $steps, string $sent): void
	{
		$this->start();
		$this->failAfter(fn () => array_map($this->step(...), explode(' ', $steps)));
		$this->assertSame($sent, implode(' ', $this->sent));
	}

	public function testACallersOwnChangeDropsNothing(): void
	{
		$this->start();
		$this->step('change');
		$this->failAfter(fn () => [$this->step('sql'), $this->step('A')]);
		$this->assertSame(['A'], $this->sent);
	}

	#[TestWith([[], false, ['A']])]
	#[TestWith([[], true, []])]
	#[TestWith([['doctrine_transaction'], false, ['A']])]
	#[TestWith([['doctrine_transaction'], true, []])]
	public function testInAHandlerTheyShareItsFate(array $middleware, bool $fails, array $sent): void
	{
		$this->start($middleware);
		$handle = fn () => $this->app->handle(function () use ($fails): void {
			$this->failAfter(fn () => [$this->step('sql'), $this->step('A')]);
			if ($fails) {
				throw new DomainException();
			}
		}, Shop::stamp('handler'));
		if ($fails) {
			$this->failureOf($handle);
		} else {
			$handle();
		}
		$this->assertSame($sent, $this->sent);
	}

	public function testTheyWaitForTheReleaseAndTheirFailureDoesNotHideTheCallbacks(): void
	{
		$this->start();
		$handler = function (): never {
			$this->sent[] = $this->app->service(Client::class)->inspect('a')['held'] ? 'held' : 'free';
			throw new DomainException('No paper');
		};
		$this->failAfter(fn () => [
			$this->step('sql'),
			$this->app->dispatch(new Work($handler), new DispatchAfterCurrentBusStamp()),
		]);
		$this->assertSame(['free'], $this->sent);
		$logged = $this->app->service('logger')->first('so has a message that it deferred');
		$this->assertStringContainsString('No paper', $logged['context']['problem']);
	}

	public function onFlush(): void
	{
		$this->raise(Events::onFlush);
	}

	public function postFlush(): void
	{
		$this->raise(Events::postFlush);
	}

	private function start(array $middleware = []): void
	{
		$this->app = $this->shop('sqlite', ['fenced' => true, 'middleware' => $middleware]);
		$this->app->db->setNestTransactionsWithSavepoints(true);
		$this->app->entities->getEventManager()->addEventListener([Events::onFlush, Events::postFlush], $this);
	}

	private function failAfter(Closure $work): void
	{
		$declined = new DomainException('Declined');
		$callback = static fn () => [$work(), throw $declined];
		$this->assertSame($declined, $this->failureOf(fn () => $this->app->service('fenced')->run('a', $callback)));
	}

	private function step(string $step): void
	{
		$entities = $this->app->entities;
		match (strtok($step, ':')) {
			'change' => $entities->find(Counter::class, 1)->n++,
			'flush' => $entities->flush(),
			'broken' => [
				array_map($entities->persist(...), [new Note('twin'), new Note('twin')]),
				$this->failureOf($entities->flush(...)),
			],
			'sql' => $this->app->db->executeStatement('UPDATE counters SET n = n + 1 WHERE id = 2'),
			'begin' => $this->app->db->beginTransaction(),
			'commit' => $this->app->db->commit(),
			'rollback' => $this->app->db->rollBack(),
			Events::onFlush, Events::postFlush => $this->raised[strtok($step, ':')] = strtok(':'),
			default => $this->app->dispatch(
				new Work(fn () => $this->sent[] = $step),
				new DispatchAfterCurrentBusStamp(),
			),
		};
	}

	private function raise(string $event): void
	{
		if (isset($this->raised[$event])) {
			$this->step($this->raised[$event]);
			unset($this->raised[$event]);
		}
	}
}
