<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Guide;

use DomainException;
use InvalidArgumentException;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Fence\Webhook\Wallets;
use RedisLock\Symfony\Tests\Fence\Webhook\WebhookTestCase;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Messenger\Worker;

/** Lets the excerpts of docs/symfony meet a duplicate, a busy lock and bad input. */
#[Group('fence')]
final class GuideTest extends WebhookTestCase
{
	protected function setUp(): void
	{
		$this->start('guide', 'pgsql');
	}

	public function testADepositIsBookedOnce(): void
	{
		$wallets = $this->app->service(Wallets::class);
		foreach ([[' ', 1, 50], ['a', 1, -50]] as $bad) {
			$problem = $this->failureOf(static fn () => $wallets->deposit(...$bad));
			$this->assertInstanceOf(InvalidArgumentException::class, $problem);
		}
		$deposit = static fn (int $wallet = 1) => $wallets->deposit('a', $wallet, 50);
		$this->assertInstanceOf(DomainException::class, $this->failureOf(static fn () => $deposit(3)));

		$busy = $this->app->service(Client::class)->lock('wallet:1', 600.0);
		$busy->acquire();
		$this->assertInstanceOf(LockHeldElsewhereException::class, $this->failureOf($deposit));
		$busy->release();

		$deposit();
		$deposit();
		$this->assertSame([1050, 1000], $this->balances());
	}

	public function testTheManagerWorksAfterARefusedTransfer(): void
	{
		$wallets = $this->app->service(Wallets::class);
		$wallets->tryTransfer(1, 2, 1001);
		$wallets->tryTransfer(1, 2, 100);
		$this->assertSame([900, 1100], $this->balances());
	}

	public function testTheWithdrawalOfTheReadmeIsBookedOnce(): void
	{
		$withdrawal = new Withdraw('a', 1, 600);
		$this->work($withdrawal, $withdrawal, new Withdraw('b', 1, 600), new Withdraw('c', 1, -5));
		$this->assertSame([400, 1000], $this->balances());
		$this->assertSame(['b', 'c'], $this->failed());
	}

	public function testATransferIsBookedOnce(): void
	{
		$transfer = new Transfer('a', 1, 2, 600);
		$this->work($transfer, $transfer, new Transfer('b', 1, 2, 600), new Transfer('c', 1, 1, 5));
		$this->assertSame([400, 1600], $this->balances());
		$this->assertSame(['b', 'c'], $this->failed());
	}

	public function testABatchChargesEachFeeOnce(): void
	{
		$fee = new Fee('a', 1, 10);
		$this->work($fee, new Fee('b', 3, 10), $fee, new Fee('c', 1, 5), new Fee('d', 2, 1));
		$this->assertSame([985, 999], $this->balances());
		$this->assertSame(['b'], $this->failed());
	}

	public function testTheChangesOfAFailedSynchronousHandlerAreDiscarded(): void
	{
		$bus = $this->app->service('messenger.default_bus');
		$doctrine = $this->app->service('doctrine');
		$message = new Envelope(new Work(function (): void {
			$this->charge();
			throw new DomainException();
		}), [Shop::stamp()]);
		$problem = $this->failureOf(static function () use ($bus, $doctrine, $message): void {
			try {
				$bus->dispatch($message);
			} catch (\Throwable $e) {
				$doctrine->resetManager();
				throw $e;
			}
		});
		$this->assertSame('DomainException', Shop::cause($problem));
		$doctrine->getManager()->flush();
		$this->assertSame([1000, 1000], $this->balances());
	}

	/** @return list<int> */
	private function balances(): array
	{
		return $this->column('SELECT cents FROM wallets ORDER BY id');
	}

	/** @return list<string> the IDs of the messages in the failure transport */
	private function failed(): array
	{
		$envelopes = $this->app->service('messenger.transport.failed')->getSent();
		return array_map(static fn (Envelope $one): string => $one->getMessage()->id, $envelopes);
	}

	/** Queues the messages, and runs a worker until they and their retries are handled. */
	private function work(object ...$messages): void
	{
		$bus = $this->app->service('messenger.default_bus');
		foreach ($messages as $message) {
			$bus->dispatch($message, [new TransportNamesStamp('async')]);
		}
		$queue = $this->app->service('messenger.transport.async');
		$events = $this->app->service('event_dispatcher');
		$events->addListener(WorkerRunningEvent::class, static function (WorkerRunningEvent $event): void {
			if ($event->isWorkerIdle()) {
				$event->getWorker()->stop();
			}
		});
		// A worker that stops processes its last batch, whose failed messages need another worker.
		for ($workers = 0; $workers < 10 && $queue->getMessageCount() > 0; $workers++) {
			(new Worker(['async' => $queue], $bus, $events))->run(['sleep' => 0]);
		}
		$this->assertSame(0, $queue->getMessageCount());
	}
}
