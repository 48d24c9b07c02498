<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus\Unlocked;

use Closure;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Tests\Support\BareMiddleware;
use RedisLock\Symfony\Tests\Support\Redis;
use RuntimeException;
use stdClass;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\ContainerInterface;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\DependencyInjection\ServiceLocator;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\SendMessageMiddleware;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Messenger\Transport\InMemory\InMemoryTransport;
use Symfony\Component\Messenger\Transport\Sender\SendersLocator;
use Throwable;

/** However the bus is built and its stack is used, no handler runs without the lock of its message. */
final class GateTest extends TestCase
{
	private const LOCK = 'redislock.messenger_middleware';

	private const BUSES = [
		'retry behind the lock' => [Retry::class],
		'retry before the lock' => [Retry::class, self::LOCK],
		'a stack of its own' => [OwnStack::class, Retry::class],
		'named by a middleware' => [Retry::class, NameLock::class],
	];

	private static ContainerInterface $container;

	public static function setUpBeforeClass(): void
	{
		self::$container = Kernel::start(static function (ContainerBuilder $container): void {
			$buses = array_map(static fn (array $list) => ['middleware' => $list], array_values(self::BUSES));
			$buses = array_combine(array_map(static fn (int $number) => "bus$number", array_keys($buses)), $buses);
			$buses['flaky'] = [
				'default_middleware' => false,
				'middleware' => [Retry::class, self::LOCK, 'send_message', FailOnce::class, 'handle_message'],
			];
			$container->loadFromExtension('framework', ['messenger' => ['default_bus' => 'bus0', 'buses' => $buses]]);
			foreach ([Retry::class, OwnStack::class, NameLock::class, FailOnce::class] as $class) {
				$container->register($class);
			}
			$container->register(Witness::class)->addTag('messenger.message_handler');
			$handlers = new Definition(HandlersLocator::class, [['*' => [new Reference(Witness::class)]]]);
			$container->register('forgotten', MessageBus::class)->addTag('messenger.bus')
				->addArgument([new Definition(HandleMessageMiddleware::class, [$handlers])]);
			foreach ([...array_keys($buses), 'forgotten'] as $bus) {
				$container->setAlias("test.$bus", $bus)->setPublic(true);
			}
		});
	}

	protected function setUp(): void
	{
		Redis::shared()->command('DEL', 'gate');
		Witness::$runs = [];
		Retry::$between = null;
	}

	public static function retries(): iterable
	{
		$routes = [
			'at once' => [],
			'sync' => [new TransportNamesStamp('now')],
			'received' => [new ReceivedStamp('now')],
		];
		foreach (array_keys(self::BUSES) as $number => $bus) {
			foreach ($routes as $route => $stamps) {
				$lock = $bus === 'named by a middleware' ? [] : [new LockStamp('gate')];
				// Behind sync://, the envelope of that retry no longer names a lock.
				if ($lock !== [] || $route !== 'sync') {
					yield "$bus, $route" => ["test.bus$number", [...$lock, ...$stamps]];
				}
			}
		}
	}

	#[DataProvider('retries')]
	public function testARetryWithoutACloneDoesNotPassTheLock(string $bus, array $stamps): void
	{
		$this->assertSame(['refused', 'locked'], self::whileHeldAndFree(self::$container->get($bus), $stamps));
	}

	public function testSuchARetryGetsTheLockOnceItIsFree(): void
	{
		Redis::shared()->command('SET', 'gate', 'somebody else');
		Retry::$between = static fn () => Redis::shared()->command('DEL', 'gate');
		self::$container->get('test.bus0')->dispatch(new stdClass(), [new LockStamp('gate')]);
		$this->assertSame([['locked'], '0'], [Witness::$runs, Redis::shared()->command('EXISTS', 'gate')]);
	}

	public function testARetryThatResumesBeforeTheHandlerTakesTheLockAgain(): void
	{
		self::$container->get('test.flaky')->dispatch(new stdClass(), [new LockStamp('gate')]);
		$this->assertSame(['locked'], Witness::$runs);
	}

	public function testATaggedBusThatLacksTheMiddleware(): void
	{
		$bus = self::$container->get('test.forgotten');
		$this->assertSame(['refused', 'locked'], self::whileHeldAndFree($bus, [new LockStamp('gate')]));
	}

	public static function busesByHand(): array
	{
		return array_map(static fn (string $steps) => [explode(', ', $steps)], [
			'retry, send, handle',
			'send, wrapped handle, wrapped nothing',
			'wrapped send, wrapped handle',
			'wrapped handle',
			'name, send, handle',
		]);
	}

	#[DataProvider('busesByHand')]
	public function testABusThatIsBuiltByHand(array $steps): void
	{
		$queue = new InMemoryTransport();
		$senders = new ServiceLocator(['queue' => static fn () => $queue]);
		$send = new SendMessageMiddleware(new SendersLocator([], $senders));
		$handle = new HandleMessageMiddleware(new HandlersLocator(['*' => [new Witness()]]));
		$client = ClientFactory::create(Redis::shared()->dsn, '');
		$bus = new MessageBus([
			BareMiddleware::create($client, new Requirements(60, 0), $senders),
			...array_map(static fn (string $step) => match ($step) {
				'retry' => new Retry(),
				'name' => new NameLock(),
				'send' => $send,
				'handle' => $handle,
				'wrapped send' => new Wrapper($send),
				'wrapped handle' => new Wrapper($handle),
				'wrapped nothing' => new Wrapper(new Retry()),
			}, $steps),
		]);
		$stamps = $steps[0] === 'name' ? [] : [new LockStamp('gate')];
		$this->assertSame(['refused', 'locked'], self::whileHeldAndFree($bus, $stamps));
		if (preg_grep('/send/', $steps) !== []) {
			Redis::shared()->command('SET', 'gate', 'somebody else');
			$bus->dispatch(new stdClass(), [...$stamps, new TransportNamesStamp('queue')]);
			$this->assertCount(1, $queue->getSent(), 'sending needs no lock');
		}
	}

	private static function whileHeldAndFree(MessageBusInterface $bus, array $stamps): array
	{
		Redis::shared()->command('SET', 'gate', 'somebody else');
		try {
			$bus->dispatch(new stdClass(), $stamps);
		} catch (LockHeldElsewhereException) {
			Witness::$runs[] = 'refused';
		}
		Redis::shared()->command('DEL', 'gate');
		$bus->dispatch(new stdClass(), $stamps);
		return Witness::$runs;
	}
}

final class Witness
{
	public static array $runs = [];

	public function __invoke(stdClass $message): void
	{
		$owner = Redis::shared()->command('GET', 'gate');
		self::$runs[] = in_array($owner, ['', 'somebody else'], true) ? 'unlocked' : 'locked';
	}
}

/** It tries more often than the bus has steps, and does not clone the stack. */
final class Retry implements MiddlewareInterface
{
	public static ?Closure $between = null;

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		for ($attempt = 1;; $attempt++) {
			try {
				return $stack->next()->handle($envelope, $stack);
			} catch (Throwable $problem) {
				if ($attempt === 9) {
					throw $problem;
				}
				self::$between?->__invoke();
			}
		}
	}
}

/** As a tracer does. */
final class OwnStack implements MiddlewareInterface
{
	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$own = new class ($stack) implements StackInterface {
			public function __construct(private StackInterface $stack)
			{
			}

			public function next(): MiddlewareInterface
			{
				return $this->stack->next();
			}
		};
		return $own->next()->handle($envelope, $own);
	}
}

final class NameLock implements MiddlewareInterface
{
	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		return $stack->next()->handle($envelope->with(new LockStamp('gate')), $stack);
	}
}

final class FailOnce implements MiddlewareInterface
{
	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		throw new RuntimeException('A retry without a clone skips this step.');
	}
}

final class Wrapper implements MiddlewareInterface
{
	public function __construct(private MiddlewareInterface $inner)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		return $this->inner->handle($envelope, $stack);
	}
}
