<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use Psr\Log\AbstractLogger;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Tests\Support\BareMiddleware;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use stdClass;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\DependencyInjection\ContainerInterface;
use Symfony\Component\DependencyInjection\ServiceLocator;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\SendMessageMiddleware;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Messenger\Transport\InMemory\InMemoryTransport;
use Symfony\Component\Messenger\Transport\Sender\SendersLocator;

/** Where Messenger's middleware is built by hand: by the application, or by the bundle for mixed handlers. */
final class HandBuiltBusTest extends TestCase
{
	private static ContainerInterface $container;

	private InMemoryTransport $queue;

	/** @var list<array{string, ?string}> for each run of the handler: whether Redis had the lock, and its argument */
	private array $runs = [];

	public static function setUpBeforeClass(): void
	{
		($kernel = new HandBuiltBusKernel(Folder::make('hand-built')))->boot();
		self::$container = $kernel->getContainer();
	}

	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
		$this->queue = new InMemoryTransport();
	}

	public static function middlewares(): array
	{
		return [['bare'], ['of the bundle']];
	}

	#[DataProvider('middlewares')]
	public function testASynchronousMessageIsHandledUnderItsLock(string $kind): void
	{
		$bus = $this->bus($kind);
		$bus->dispatch(new stdClass(), [new LockStamp('hand')]);
		$bus->dispatch(new stdClass());
		$this->assertSame([['1', 'hand'], ['0', null]], $this->runs);
	}

	#[DataProvider('middlewares')]
	public function testAHeldLockStopsTheHandlerButNotTheSending(string $kind): void
	{
		$bus = $this->bus($kind);
		Redis::shared()->command('SET', 'hand', 'somebody else');
		$bus->dispatch(new stdClass(), [new LockStamp('hand'), new TransportNamesStamp('queue')]);
		try {
			$bus->dispatch(new stdClass(), [new LockStamp('hand')]);
		} catch (LockHeldElsewhereException) {
			$this->runs[] = 'refused';
		}
		$this->assertSame([1, ['refused']], [count($this->queue->getSent()), $this->runs]);
	}

	#[DataProvider('middlewares')]
	public function testAMiddlewareRepeatsTheRestOfTheBus(string $kind): void
	{
		$twice = new class () implements MiddlewareInterface {
			public function handle(Envelope $envelope, StackInterface $stack): Envelope
			{
				$copy = clone $stack;
				$copy->next()->handle($envelope, $copy);
				return $stack->next()->handle($envelope, $stack);
			}
		};
		$this->bus($kind, $twice)->dispatch(new stdClass(), [new LockStamp('hand')]);
		$this->assertSame([['1', 'hand'], ['1', 'hand']], $this->runs);
		$this->assertSame('0', Redis::shared()->command('EXISTS', 'hand'));
	}

	public function testHandlersWithDifferentParametersAreLoggedAsWithoutALock(): void
	{
		$logs = [];
		foreach ([[], [new LockStamp('hand')]] as $stamps) {
			self::$container->get('logger')->handlers = [];
			self::$container->get('bus')->dispatch(new stdClass(), $stamps);
			$logs[] = self::$container->get('logger')->handlers;
		}
		$expected = [MixedHandlers::class . '::withLock', MixedHandlers::class . '::withText'];
		$this->assertSame([$expected, $expected], $logs);
	}

	private function bus(string $kind, MiddlewareInterface ...$others): MessageBus
	{
		$senders = new ServiceLocator(['queue' => fn () => $this->queue]);
		$locator = new SendersLocator([], $senders);
		$handler = function (stdClass $message, ?MessageLock $lock = null): void {
			$this->runs[] = [Redis::shared()->command('EXISTS', 'hand'), $lock?->name];
		};
		return new MessageBus([
			$kind === 'of the bundle' ? self::$container->get('middleware') : BareMiddleware::create(
				ClientFactory::create(Redis::shared()->dsn, ''),
				new Requirements(60, 0, 600),
				$senders,
			),
			...$others,
			new SendMessageMiddleware($locator),
			new HandleMessageMiddleware(new HandlersLocator(['*' => [$handler]])),
		]);
	}
}

final class MixedHandlers
{
	public function withLock(stdClass $message, ?MessageLock $lock = null): void
	{
	}

	public function withText(stdClass $message, string $text = ''): void
	{
	}
}

final class HandledByLog extends AbstractLogger
{
	/** @var list<string> */
	public array $handlers = [];

	public function log($level, $message, array $context = []): void
	{
		if (str_contains((string) $message, 'handled by')) {
			$this->handlers[] = $context['handler'];
		}
	}
}

final class HandBuiltBusKernel extends Kernel
{
	public function __construct(private string $folder)
	{
		parent::__construct('hand_built', false);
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
				'messenger' => ['transports' => ['queue' => 'in-memory://']],
			]);
			$container->loadFromExtension('redislock', ['dsn' => Redis::shared()->dsn, 'prefix' => '']);
			$container->setAlias('bus', 'messenger.default_bus')->setPublic(true);
			$container->setAlias('middleware', 'redislock.messenger_middleware')->setPublic(true);
			$container->register('logger', HandledByLog::class)->setPublic(true);
			$container->register(MixedHandlers::class, MixedHandlers::class)
				->addTag('messenger.message_handler', ['method' => 'withLock'])
				->addTag('messenger.message_handler', ['method' => 'withText']);
		});
	}
}
