<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use Psr\Log\NullLogger;
use RedisLock\ConnectionException;
use RedisLock\MutexFactory;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Messenger\RequeuedStamp;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Testing\FakeClient;
use RedisLock\Tests\Support\Php;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Lock\Exception\LockAcquiringException;
use Symfony\Component\Lock\Exception\LockConflictedException;
use Symfony\Component\Lock\LockFactory as SymfonyLockFactory;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

/** What the tests of an application have: the DSN "in-memory", and neither Redis nor, in the last test, the extension. */
final class InMemoryTest extends TestCase
{
	private static ?TestedKernel $kernel = null;

	private FakeClient $client;

	protected function setUp(): void
	{
		self::$kernel ??= new TestedKernel(Folder::make('tested'));
		self::$kernel->boot();
		$this->client = $this->get(MutexFactory::class);
	}

	protected function tearDown(): void
	{
		self::$kernel->shutdown();
	}

	/**
	 * @template T of object
	 * @param class-string<T> $class
	 * @return T
	 */
	private function get(string $class): object
	{
		return self::$kernel->getContainer()->get('test.service_container')->get($class);
	}

	public function testLocks(): void
	{
		[$one, $two] = [$this->get(LockFactory::class)->createLock('a', 30.0), $this->get(SymfonyLockFactory::class)->createLock('a')];
		$this->assertTrue($one->acquire());
		$this->assertSame($this->client->inspect('a')['fence'], $one->fence());
		$this->assertFalse($two->acquire());
		$this->client->advance(29.0);
		$this->assertTrue($one->isAcquired());
		$two->acquire(true);
		$this->assertFalse($one->isAcquired());
		$start = $this->client->now();
		$this->assertFalse($one->acquireWithin(100.0));
		$this->assertGreaterThanOrEqual(100_000_000, $this->client->now() - $start, 'it waits by the clock of the test');
		$two->release();
		$one->acquire();
		$this->client->forceRelease('a');
		try {
			$one->refresh();
			$this->fail('it was lost');
		} catch (LockConflictedException) {
		}
		$this->client->failure = new ConnectionException('Redis is down');
		$this->expectException(LockAcquiringException::class);
		$one->acquire();
	}

	public function testSharedLocks(): void
	{
		$locks = $this->get(LockFactory::class);
		[$one, $two] = [$locks->createLock('a'), $locks->createLock('a')];
		$this->assertTrue($one->acquireRead());
		$this->assertTrue($two->acquireRead(true));
		$this->assertFalse($one->acquire());
		$two->release();
		$this->assertTrue($one->acquire());
		$this->assertFalse($two->acquireRead());
	}

	/** As docs/symfony/testing.md says it. */
	public function testAHandlerAlone(): void
	{
		$lock = (new FakeClient())->lock('account:7');
		$handler = new ChargeHandler();
		$handler(new Charge(7), new MessageLock('account:7', $lock->acquire(), $lock));
		$this->assertSame([$lock->fence()], $handler->fences);
	}

	public function testMessages(): void
	{
		$bus = $this->get(MessageBusInterface::class);
		$asWorker = [new ReceivedStamp('async'), new ConsumedByWorkerStamp()];
		$bus->dispatch(new Charge(7));
		$this->assertSame([], $this->client->log, 'it is in the queue');
		$bus->dispatch(new Charge(7), $asWorker);
		$this->assertSame(['acquired account:7', 'released account:7'], $this->client->log);
		$this->assertSame([$this->client->inspect('account:7')['fence']], $this->get(ChargeHandler::class)->fences);

		$other = $this->client->lock('account:7');
		$other->acquire();
		$this->assertNotNull($bus->dispatch(new Charge(7), $asWorker)->last(RequeuedStamp::class));
		$this->assertCount(1, $this->get(ChargeHandler::class)->fences);
		$this->expectException(LockHeldElsewhereException::class);
		$bus->dispatch(new Charge(7), [new ReceivedStamp('async')]);
	}

	#[Group('with-the-extension')]
	public function testAllOfThatWithoutTheExtension(): void
	{
		$process = proc_open([
			...Php::without('redislock'), $_SERVER['argv'][0], '--no-configuration', '--exclude-group=with-the-extension', __FILE__,
		], [['file', '/dev/null', 'r'], ['pipe', 'w'], ['redirect', 1]], $pipes);
		$output = (string) stream_get_contents($pipes[1]);
		$this->assertSame(0, proc_close($process), $output);
		$this->assertStringContainsString('OK (4 tests', $output);
	}
}

#[Locked('account:{account}')]
final class Charge
{
	public function __construct(public readonly int $account)
	{
	}
}

#[AsMessageHandler]
final class ChargeHandler
{
	/** @var list<int> */
	public array $fences = [];

	public function __invoke(Charge $message, MessageLock $lock): void
	{
		$this->fences[] = $lock->fence;
	}
}

final class TestedKernel extends Kernel
{
	use MicroKernelTrait;

	public function __construct(private readonly string $folder)
	{
		parent::__construct('test', false);
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new RedisLockSymfonyBundle()];
	}

	public function getProjectDir(): string
	{
		return $this->folder;
	}

	private function configureContainer(ContainerConfigurator $container): void
	{
		$container->extension('framework', [
			'test' => true,
			'http_method_override' => false,
			'handle_all_throwables' => true,
			'php_errors' => ['log' => true],
			'lock' => 'redislock',
			'messenger' => ['transports' => ['async' => 'in-memory://'], 'routing' => [Charge::class => 'async']],
		]);
		$container->extension('redislock', ['dsn' => 'in-memory']);
		$services = $container->services();
		$services->set('logger', NullLogger::class);
		$services->set(ChargeHandler::class)->autoconfigure();
		// What nobody uses is not in the container.
		$services->alias('ours', LockFactory::class)->public();
		$services->alias('theirs', SymfonyLockFactory::class)->public();
	}
}
