<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Transports;

use Closure;
use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\BatchWork;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RuntimeException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\EventListener\ResetServicesListener;
use Symfony\Component\Messenger\Stamp\StampInterface;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Messenger\Worker;

/** On each transport, a message is handled once, under its lock until the commit, or is in the failure transport. */
abstract class TransportTestCase extends FenceTestCase
{
	/** Two fill a batch, and the third waits for a flush. Each is the name of a message, its lock and its row. */
	protected const NAMES = ['a', 'b', 'c'];

	protected Shop $app;

	/** @var list<string> */
	private array $runs = [];

	/** @var array<string, int|null> the fence of each lock during its handler */
	private array $fences = [];

	/** @var array<string, bool> for each committed row, whether its handler's lock has outlasted the commit */
	private array $commits = [];

	/** @return array<string, mixed> the transports to test, as in framework.messenger.transports */
	abstract protected function transports(): array;

	/** @return list<string> */
	abstract protected static function names(): array;

	/** @return list<StampInterface> */
	protected function stamps(): array
	{
		return [];
	}

	/** @return array<string, mixed> */
	protected function workerOptions(string $transport): array
	{
		return [];
	}

	protected function assertNoCopies(string $transport): void
	{
		$this->assertSame([], $this->app->column("SELECT id FROM messenger_messages WHERE queue_name = 'default'"));
	}

	/** @return iterable<string, array{string, string, string, bool}> */
	public static function cases(): iterable
	{
		foreach (static::names() as $transport) {
			foreach (['plain', 'batch', 'nested', 'routed'] as $shape) {
				foreach (['free', 'held', 'throws'] as $state) {
					yield "$transport, $shape, $state" => [$transport, $shape, $state, false];
					yield "$transport, $shape, $state, fenced" => [$transport, $shape, $state, true];
				}
			}
		}
	}

	#[DataProvider('cases')]
	public function testAMessage(string $transport, string $shape, string $state, bool $isFenced): void
	{
		$this->start($shape === 'routed' ? $transport : null);
		$others = array_map($this->hold(...), $state === 'held' ? self::NAMES : []);
		$send = fn (string $name) => $this->send($name, $transport, $shape, $state === 'throws', $isFenced);
		$isQueued = !in_array($transport, ['sync', 'none'], true);
		if (!$isQueued && $state !== 'free') {
			foreach (self::NAMES as $name) {
				$cause = Shop::cause($this->failureOf(static fn () => $send($name)));
				$this->assertSame($state === 'held' ? 'LockHeldElsewhereException' : 'RuntimeException', $cause);
			}
		} else {
			array_map($send, self::NAMES);
		}
		// A nested message cannot be requeued, so the message that has dispatched it fails.
		$fails = $state === 'throws' || ($state === 'held' && $shape === 'nested');
		if ($isQueued && $fails) {
			$this->work($transport, fn (): bool => $this->failed() === 3);
		} elseif ($isQueued && $state === 'held') {
			// More often than there are retries.
			$this->work($transport, fn (): bool => $this->logged('(requeue {count})', 3) === 3);
		}
		$twice = ['a', 'a', 'b', 'b', 'c', 'c'];
		if ($state === 'held') {
			$this->assertSame([], $this->runs);
			array_map(static fn ($lock) => $lock->release(), $others);
			if (!$isQueued) {
				array_map($send, self::NAMES);
			}
		}
		$succeeds = $isQueued ? !$fails : $state !== 'throws';
		if ($isQueued && $succeeds) {
			$this->work($transport, fn (): bool => count($this->commits) === 3);
		}

		sort($this->runs);
		ksort($this->commits);
		$this->assertSame($succeeds || !$isQueued ? self::NAMES : ($state === 'throws' ? $twice : []), $this->runs);
		$this->assertSame($succeeds ? self::NAMES : [], $this->app->notes());
		$this->assertSame($succeeds ? array_fill_keys(self::NAMES, true) : [], $this->commits);
		$this->assertSame($isQueued && $fails ? 3 : 0, $this->failed());
		$this->assertSame([null, null, null], array_map($this->fence(...), self::NAMES), 'the locks are free');
		$this->assertNoCopies($transport);
	}

	/**
	 * @param string|null $route the transport that a middleware picks
	 * @param array<string, mixed> $settings of redislock.messenger
	 * @param array<string, mixed> $more replaces settings of the Shop
	 */
	protected function start(?string $route = null, array $settings = [], array $more = []): void
	{
		$failed = ['dsn' => 'doctrine://default?auto_setup=0&queue_name=failed', 'options' => ['use_notify' => false]];
		$this->app = $this->shop('pgsql', $more + [
			'middleware' => ['outer', 'doctrine_transaction', 'inner'],
			'redislock' => ['timeout' => 30, 'messenger' => ['min_delay' => 0, 'max_delay' => 0.005] + $settings],
			'messenger' => ['failure_transport' => 'failed', 'transports' => compact('failed') + $this->transports()],
		]);
		$this->app->service('outer')->around = function (Envelope $envelope, Closure $next): Envelope {
			$handled = $next($envelope);
			foreach ($this->app->notes() as $name) {
				$this->commits[$name] ??= $this->fences[$name] !== null && $this->fences[$name] === $this->fence($name);
			}
			return $handled;
		};
		$this->app->service('inner')->around = static fn (Envelope $envelope, Closure $next): Envelope =>
			$next($route === null ? $envelope : $envelope->with(self::to($route)));
	}

	protected function send(string $name, string $transport, string $shape, bool $throws, bool $isFenced): void
	{
		$work = new Work(function (Connection $db) use ($name, $throws): void {
			$this->runs[] = $name;
			$this->fences[$name] = $this->fence($name);
			if ($throws) {
				throw new RuntimeException('it fails');
			}
			$db->insert('notes', ['body' => $name]);
		});
		$lock = new LockStamp($name, ttl: 600.0, fenceWrites: $isFenced);
		$stamps = match ($shape) {
			'routed' => [$lock],
			'nested' => [self::to($transport)],
			default => [$lock, self::to($transport)],
		};
		$message = match ($shape) {
			'batch' => new BatchWork($work),
			'nested' => new Work(fn () => $this->app->dispatch($work, $lock)),
			default => $work,
		};
		$this->app->dispatch($message, ...$stamps, ...$this->stamps());
	}

	protected function hold(string $name): \RedisLock
	{
		$lock = $this->app->service(Client::class)->lock($name, 600.0);
		$this->assertNotNull($lock->acquire());
		return $lock;
	}

	/** @param Closure(): bool $until */
	protected function work(string $transport, Closure $until): void
	{
		$events = $this->app->service('event_dispatcher');
		$end = time() + 60;
		$stop = static fn (WorkerRunningEvent $event) => ($until() || time() > $end) && $event->getWorker()->stop();
		// Between messages, messenger:consume resets the services too.
		$reset = new ResetServicesListener($this->app->service('services_resetter'));
		$events->addSubscriber($reset);
		$events->addListener(WorkerRunningEvent::class, $stop);
		$receivers = [$transport => $this->app->service("messenger.transport.$transport")];
		// A worker that stops processes its batches, and may queue their retries.
		while (!$until() && time() <= $end) {
			(new Worker($receivers, $this->app->service('messenger.default_bus'), $events))
				->run(['sleep' => 20_000] + $this->workerOptions($transport));
		}
		$events->removeListener(WorkerRunningEvent::class, $stop);
		$events->removeSubscriber($reset);
		$this->assertTrue($until(), 'a message is lost');
	}

	protected function failed(): int
	{
		return count($this->app->column("SELECT id FROM messenger_messages WHERE queue_name = 'failed'"));
	}

	/** How many log lines have this text and this count. */
	protected function logged(string $text, int $count): int
	{
		return count(array_filter(
			$this->app->service('logger')->lines,
			static fn (array $line): bool =>
				str_contains($line['message'], $text) && $line['context']['count'] === $count,
		));
	}

	private function fence(string $name): ?int
	{
		$state = $this->app->service(Client::class)->inspect($name);
		return $state['held'] ? $state['fence'] : null;
	}

	private static function to(string $transport): TransportNamesStamp
	{
		return new TransportNamesStamp($transport === 'none' ? [] : [$transport]);
	}
}
