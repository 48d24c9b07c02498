<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use Closure;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Requeueing\RequeueCount;
use RedisLock\Symfony\Tests\Support\Child;
use RedisLock\Symfony\Tests\Support\Eventually;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** How a message with the locks "a" and "b" waits. */
#[Group('fence')]
final class WakeListTest extends WakeTestCase
{
	#[TestWith(['a', 'php'])]
	#[TestWith(['b', 'json'])]
	public function testTheReleaseOfItsBusyLockWakesIt(string $busy, string $queue): void
	{
		$app = $this->start();
		$rival = $this->hold($busy);
		self::send($app, 'list', $queue);
		$app->consume($queue);
		$rival->release();
		$app->send('holder', $queue, new LockStamp($busy));
		$app->consume($queue);
		$this->assertSame(['holder', 'list'], $app->probe->handled);
	}

	public function testItPassesOnATurnThatItCannotUse(): void
	{
		$app = $this->start('sqlite', 'in-memory');
		$rival = $this->hold('b');
		self::send($app, 'list');
		$app->send('single', 'php', new LockStamp('b'));
		$app->consume();
		$app->db->executeStatement(
			"UPDATE tasks SET available_at = ? WHERE body LIKE '%ListTask%'",
			[gmdate('Y-m-d H:i:s', time() + 300)],
		);
		$other = $this->hold('a');
		$rival->release();
		$app->send('holder', 'php', new LockStamp('b'));
		$app->consume();
		$this->assertSame([['holder', 'single'], true], [$app->probe->handled, $other->isHeld()]);
		$this->assertQueued(1);
	}

	public function testItsFirstDelayIsTheShortestSoThatItIsWokenFirst(): void
	{
		$this->start();
		$app = $this->another(['min_delay' => 300]);
		$rival = $this->hold('a');
		self::send($app, 'list', 'memory');
		$app->consume('memory', 1);
		$sent = $app->service('messenger.transport.memory')->getSent();
		$this->assertSame([300_000, true], [end($sent)->last(DelayStamp::class)->getDelay(), $rival->isHeld()]);
	}

	/** The rival frees "b" only while the message holds "a", so the two locks are never free at once. */
	#[Group('with-the-extension')]
	#[TestWith([true], 'both are busy')]
	#[TestWith([false], 'one has refused the previous delivery')]
	public function testItTakesTwoContendedLocksInTurn(bool $areBothBusy): void
	{
		$this->start();
		$app = $this->another(['wake' => false]);
		if (!$areBothBusy) {
			$earlier = $this->hold('a');
			self::deliver($app);
			$earlier->release();
		}
		$client = $app->service(Client::class);
		$rival = Child::fork(static function (Closure $listen, Closure $say) use ($client, $areBothBusy): void {
			$a = $client->lock('a', 120, label: 'one rival');
			$b = $client->lock('b', 120, label: 'another rival');
			$b->acquire();
			if ($areBothBusy) {
				$a->acquire();
			}
			$say('held');
			if ($areBothBusy) {
				Eventually::true('it waits for a', static fn () => $client->inspect('a')['waiters']);
				$a->release();
			}
			Eventually::true('it waits for b', static fn () => $client->inspect('b')['waiters']);
			$say($client->inspect('a')['held'] ? 'it keeps a' : 'a is free');
			$b->release();
		});
		$this->assertSame('held', $rival->listen());
		self::deliver($app);
		$this->assertSame(['list'], $app->probe->handled);
		$this->assertSame('it keeps a', $rival->listen());
		$rival->wait();
	}

	/** The in-memory client's clock only advances while somebody waits. */
	#[TestWith([['b' => 'one'], [0, 0]], 'one busy lock')]
	#[TestWith([['a' => 'one', 'b' => 'one'], [0, 0]], 'one holder of both')]
	#[TestWith([['a' => 'one', 'b' => 'other'], [2, 0]], 'two holders, who may be dead')]
	#[TestWith([['a' => 'one', 'b' => ListTask::class . ' 7'], [0, 0]], 'its own earlier delivery')]
	public function testItWaitsOnlyOnceAndOnlyForTwoRivals(array $labels, array $seconds): void
	{
		$app = $this->start('sqlite', 'in-memory');
		$client = $app->service(Client::class);
		$rivals = [];
		foreach ($labels as $name => $label) {
			$rivals[$name] = $client->lock($name, 120, label: $label);
			$rivals[$name]->acquire();
		}
		$waits = [];
		foreach ($seconds as $_) {
			$before = $rivals['b']->remaining();
			self::deliver($app);
			$waits[] = (int) round($before - $rivals['b']->remaining());
		}
		$this->assertSame([$seconds, []], [$waits, $app->probe->handled]);
		$this->assertSame(isset($labels['a']), $client->inspect('a')['held']);
	}

	public function testAHolderThatTookItsLocksInDifferentSecondsIsOneRival(): void
	{
		$app = $this->start('sqlite', 'in-memory');
		$client = $app->service(Client::class);
		$a = $client->lock('a', 120, label: 'one');
		$b = $client->lock('b', 120, label: 'one');
		$a->acquire();
		$client->advance(1.5);
		$b->acquire();
		$since = static fn (string $name): int => (int) $client->inspect($name, details: true)['details']['since'];
		$this->assertNotSame($since('a'), $since('b'));
		$before = $b->remaining();
		self::deliver($app);
		$this->assertSame([0, []], [(int) round($before - $b->remaining()), $app->probe->handled]);
	}

	/** Otherwise, two locks whose holders each take more than two seconds would starve the message. */
	#[TestWith([2, 2])]
	#[TestWith([4, 8])]
	#[TestWith([100, 20])]
	public function testItsWaitGrowsWithItsRequeues(int $requeues, int $seconds): void
	{
		$app = $this->start('sqlite', 'in-memory');
		$client = $app->service(Client::class);
		$rivals = [$client->lock('a', 120, label: 'one'), $client->lock('b', 120, label: 'other')];
		array_map(static fn ($rival) => $rival->acquire(), $rivals);
		$before = $rivals[0]->remaining();
		// This application limits its requeues, so the message fails after its wait.
		try {
			self::deliver($app, $requeues);
		} catch (UnrecoverableMessageHandlingException) {
		}
		$this->assertSame($seconds, (int) round($before - $rivals[0]->remaining()));
	}

	private static function send(Kernel $app, string $label, string $queue = 'php'): void
	{
		$app->service('messenger.default_bus')->dispatch(new ListTask($label), [new TransportNamesStamp($queue)]);
	}

	private static function deliver(Kernel $app, int $requeues = 0): Envelope
	{
		$stamps = [new ReceivedStamp('memory'), new ConsumedByWorkerStamp(), new TransportMessageIdStamp(7)];
		$envelope = new Envelope(new ListTask('list'), $stamps);
		$envelope = $requeues === 0 ? $envelope : RequeueCount::Contention->set($envelope, $requeues);
		return $app->service('messenger.default_bus')->dispatch($envelope);
	}
}
