<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use JsonSerializable;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use Psr\Log\NullLogger;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use RuntimeException;
use stdClass;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\EventDispatcher\EventDispatcher;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\EventListener\StopWorkerOnFailureLimitListener;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Handler\Acknowledger;
use Symfony\Component\Messenger\Handler\BatchHandlerInterface;
use Symfony\Component\Messenger\Handler\BatchHandlerTrait;
use Symfony\Component\Messenger\Handler\HandlerDescriptor;
use Symfony\Component\Messenger\Handler\HandlersLocatorInterface;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\HandlerArgumentsStamp;
use Symfony\Component\Messenger\Transport\InMemory\InMemoryTransport;
use Symfony\Component\Messenger\Worker;

/** Which handlers get the MessageLock. */
final class HandlerArgumentsTest extends TestCase
{
	private static Kernel $kernel;

	public static function setUpBeforeClass(): void
	{
		Redis::shared()->command('FLUSHALL');
		self::$kernel = new HandlerArgumentsKernel(Folder::make('arguments'));
		self::$kernel->boot();
	}

	private static function dispatch(array $handlers, object ...$stamps): array
	{
		ListedHandlers::$handlers = $handlers;
		$bus = self::$kernel->getContainer()->get('bus');
		$results = $bus->dispatch(new stdClass(), [new LockStamp('arguments'), ...$stamps])->all(HandledStamp::class);
		return array_map(fn ($stamp) => self::describe($stamp->getResult()), $results);
	}

	private static function describe(mixed $result): mixed
	{
		return $result instanceof MessageLock ? 'lock' : $result;
	}

	private static function takers(): array
	{
		return [
			fn ($message, MessageLock $lock) => $lock,
			fn ($message, ?MessageLock $lock = null) => $lock,
			fn ($message, $lock = null) => $lock,
			fn ($message, mixed $lock = null) => $lock,
			fn ($message, ?object $lock = null) => $lock,
			fn ($message, int|JsonSerializable $lock = 0) => $lock,
			fn ($message, JsonSerializable&MessageLock $lock) => $lock,
			fn (...$arguments) => $arguments[1],
		];
	}

	public function testOnlyAFittingOrMissingTypeGetsTheLock(): void
	{
		foreach (self::takers() as $handler) {
			$this->assertSame(['lock'], self::dispatch([$handler]));
		}
		$others = [
			fn ($message, string $text = 'default') => $text,
			fn ($message, ?Closure $closure = null) => $closure ?? 'default',
			fn ($message, bool|array $flag = false) => $flag ?: 'default',
			fn ($message, int ...$numbers) => $numbers ?: 'default',
		];
		foreach ($others as $handler) {
			$this->assertSame(['default'], self::dispatch([$handler]));
			$this->assertSame(['default', 'lock', 'default'], self::dispatch([$handler, self::takers()[0], $handler]));
		}
	}

	public function testTheArgumentsOfAStamp(): void
	{
		$without = fn ($message, string $first, string $named = '') => "$first $named";
		$with = fn ($message, MessageLock $lock, string $first, string $named = '') => "$lock->name $first $named";
		$stamp = new HandlerArgumentsStamp(['a', 'named' => 'b']);
		$this->assertSame(['a b'], self::dispatch([$without], $stamp));
		$this->assertSame(['arguments a b', 'a b'], self::dispatch([$with, $without], $stamp));
	}

	public function testEachHandlerGetsAsManyLocksOfAListAsItAsksFor(): void
	{
		$handlers = [
			'extra' => fn ($message, string $extra) => $extra,
			'y extra' => fn ($message, $lock, string $extra) => "$lock->name $extra",
			'y x extra' => fn ($message, MessageLock $a, MessageLock $b, string $extra) => "$a->name $b->name $extra",
		];
		$all = ['y x y' => fn ($message, MessageLock ...$locks) => implode(' ', array_column($locks, 'name'))];
		$message = new #[Locked(['y', 'x', 'y'])] class () {
		};
		foreach ([$handlers, ...array_chunk($handlers, 1, true), $all] as $chosen) {
			ListedHandlers::$handlers = array_values($chosen);
			$stamps = $chosen === $all ? [] : [new HandlerArgumentsStamp(['extra'])];
			$results = self::$kernel->getContainer()->get('bus')->dispatch($message, $stamps)->all(HandledStamp::class);
			$this->assertSame(array_keys($chosen), array_map(fn ($stamp) => $stamp->getResult(), $results));
		}
	}

	/** Since 8.2, sync:// retries like this. The lock that a sender passes on is an argument like any other. */
	#[TestWith([true])]
	#[TestWith([false])]
	public function testARetryWithTheFailedEnvelopeGetsTheSameArguments(bool $takesLock): void
	{
		$bus = self::$kernel->getContainer()->get('bus');
		ListedHandlers::$handlers = [self::takers()[0]];
		$passed = $bus->dispatch(new stdClass(), [new LockStamp('sender')])->last(HandledStamp::class)->getResult();
		$seen = [];
		$fail = static function (array $arguments) use (&$seen): never {
			$seen[] = array_map(fn ($one) => $one instanceof MessageLock ? $one->name : $one, $arguments);
			throw new RuntimeException();
		};
		ListedHandlers::$handlers = [$takesLock
			? fn ($message, ...$arguments) => $fail($arguments)
			: fn ($message, ?Closure $none = null) => $fail(array_slice(func_get_args(), 1))];
		$arguments = $takesLock ? [$passed, 'a'] : [null, $passed];
		$envelope = new Envelope(new stdClass(), [new LockStamp('own'), new HandlerArgumentsStamp($arguments)]);
		foreach (range(1, 3) as $_) {
			try {
				$bus->dispatch($envelope);
			} catch (HandlerFailedException $failure) {
				$envelope = $failure->getEnvelope();
			}
		}
		$this->assertSame(array_fill(0, 3, $takesLock ? ['own', 'sender', 'a'] : [null, 'sender']), $seen);
	}

	public function testAFailingHandlerRunsOnceAndStopsNoOther(): void
	{
		$runs = 0;
		$failing = function ($message, string $text = 'failed') use (&$runs) {
			$runs++;
			throw new RuntimeException($text);
		};
		try {
			self::dispatch([$failing, self::takers()[0]]);
			$this->fail('it has not failed');
		} catch (HandlerFailedException $failure) {
			$messages = array_map(fn ($problem) => $problem->getMessage(), $failure->getWrappedExceptions());
			$this->assertSame([1, ['Closure@0' => 'failed']], [$runs, $messages]);
			$this->assertCount(1, $failure->getEnvelope()->all(HandledStamp::class));
		}
	}

	public function testAHandlerThatNeedsTheLockOfAMessageWithoutOne(): void
	{
		ListedHandlers::$handlers = [
			fn ($message, MessageLock $lock) => 'needs it',
			fn ($message, ?MessageLock $lock = null) => 'can do without',
			fn ($message, ?MessageLock $lock = null) => throw new \TypeError('its own mistake'),
			fn ($message, Closure $other) => 'needs something else',
		];
		try {
			self::$kernel->getContainer()->get('bus')->dispatch(new stdClass());
			$this->fail('it has not failed');
		} catch (HandlerFailedException $failure) {
			$messages = array_map(fn ($problem) => $problem->getMessage(), $failure->getWrappedExceptions());
			$this->assertSame(['Closure@0', 'Closure@2', 'Closure@3'], array_keys($messages));
			$this->assertStringMatchesFormat('%sstdClass has no lock. Add #[Locked]%s', $messages['Closure@0']);
			$this->assertSame('its own mistake', $messages['Closure@2']);
			$this->assertStringStartsWith('Too few arguments', $messages['Closure@3']);
			$this->assertCount(1, $failure->getEnvelope()->all(HandledStamp::class));
		}
	}

	/** Messenger dispatches these events since 8.2. */
	public function testMixedHandlersCauseTheEventsThatTheyCauseWithoutALock(): void
	{
		ListedHandlers::$handlers = [fn ($message, string $text = '') => 1, self::takers()[1]];
		$seen = [];
		foreach (['Starting', 'Success'] as $kind) {
			$note = static function () use ($kind, &$seen): void {
				$seen[] = $kind;
			};
			self::$kernel->getContainer()->get('event_dispatcher')
				->addListener("Symfony\\Component\\Messenger\\Event\\Handler{$kind}Event", $note);
		}
		self::$kernel->getContainer()->get('bus')->dispatch(new stdClass());
		$withoutLock = array_splice($seen, 0);
		$this->assertSame([1, 'lock'], self::dispatch(ListedHandlers::$handlers));
		$this->assertSame($withoutLock, $seen);
	}

	/** Since 8.2, Messenger flushes a full batch after the dispatch, so that a failure repeats no other message. */
	public function testAFailedMessageRepeatsNoMoreOfItsBatchThanWithoutTheBundle(): void
	{
		$batch = new class () implements BatchHandlerInterface {
			use BatchHandlerTrait;

			public function __invoke(object $message, ?Acknowledger $ack = null): mixed
			{
				return $this->handle($message, $ack);
			}

			private function process(array $jobs): void
			{
				foreach ($jobs as [$message, $ack]) {
					if ($message->number === 10) {
						$ack->nack(new RuntimeException());
					} else {
						$ack->ack();
					}
				}
			}
		};
		ListedHandlers::$handlers = [$batch];
		$outcome = static function (MessageBusInterface $bus, bool $isLocked): array {
			// The parent would deliver a waiting message again.
			$queue = new class () extends InMemoryTransport {
				private int $delivered = 0;

				public function get(int $fetchSize = 1): iterable
				{
					return array_slice($this->getSent(), $this->delivered++, 1);
				}
			};
			foreach (range(1, 10) as $number) {
				$stamps = $isLocked ? [new LockStamp("batch:$number")] : [];
				$queue->send(new Envelope((object) ['number' => $number], $stamps));
			}
			$events = new EventDispatcher();
			$events->addSubscriber(new StopWorkerOnFailureLimitListener(1));
			(new Worker(['async' => $queue], $bus, $events))->run();
			return [count($queue->getAcknowledged()), count($queue->getRejected())];
		};
		$control = $outcome(new MessageBus([new HandleMessageMiddleware(new ListedHandlers())]), false);
		$bus = self::$kernel->getContainer()->get('bus');
		$this->assertSame([$control, $control], [$outcome($bus, false), $outcome($bus, true)]);
	}

	public function testBatchHandlers(): void
	{
		$batch = new class () implements BatchHandlerInterface {
			use BatchHandlerTrait;

			private mixed $argument;

			public function with(object $message, ?Acknowledger $ack = null, ?MessageLock $lock = null): mixed
			{
				$this->argument = $lock;
				return $this->handle($message, $ack);
			}

			public function without(object $message, ?Acknowledger $ack = null, string $text = 'default'): mixed
			{
				$this->argument = $text;
				return $this->handle($message, $ack);
			}

			private function process(array $jobs): void
			{
				foreach ($jobs as [, $ack]) {
					$ack->ack($this->argument);
				}
			}
		};
		[$with, $without] = [$batch->with(...), ($other = clone $batch)->without(...)];
		$this->assertSame(['lock'], self::dispatch([$with]));
		$this->assertSame(['default'], self::dispatch([$without]));
		$this->assertSame(['default', 'lock'], self::dispatch([$without, $with]));

		// As in a worker.
		$results = [];
		self::dispatch([$without], new HandlerArgumentsStamp(['a']), new AckStamp(function ($handled) use (&$results) {
			$results[] = $handled->last(HandledStamp::class)->getResult();
		}));
		$this->assertSame('1', Redis::shared()->command('EXISTS', 'arguments'));
		$other->flush(true);
		$this->assertSame([['a'], '0'], [$results, Redis::shared()->command('EXISTS', 'arguments')]);
	}
}

final class ListedHandlers implements HandlersLocatorInterface
{
	public static array $handlers;

	public function getHandlers(Envelope $envelope): iterable
	{
		foreach (self::$handlers as $number => $handler) {
			yield new HandlerDescriptor($handler, ['alias' => "$number"]);
		}
	}
}

final class HandlerArgumentsKernel extends Kernel
{
	public function __construct(private string $folder)
	{
		parent::__construct('arguments', false);
	}

	public function getProjectDir(): string
	{
		return $this->folder;
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new RedisLockSymfonyBundle()];
	}

	public function registerContainerConfiguration(LoaderInterface $loader): void
	{
		$loader->load(function ($container) {
			$container->loadFromExtension('framework', [
				'secret' => 'test',
				'http_method_override' => false,
				'handle_all_throwables' => true,
				'php_errors' => ['log' => true],
				'semaphore' => false,
				'messenger' => ['transports' => ['async' => 'in-memory://']],
			]);
			$container->loadFromExtension('redislock', ['dsn' => Redis::shared()->dsn, 'prefix' => '']);
			$container->setAlias('bus', 'messenger.default_bus')->setPublic(true);
			$container->register('logger', NullLogger::class);
			$container->register('handlers', ListedHandlers::class)
				->setDecoratedService('messenger.bus.default.messenger.handlers_locator');
		});
	}
}
