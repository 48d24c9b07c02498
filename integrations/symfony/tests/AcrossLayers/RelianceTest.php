<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\AcrossLayers;

use Closure;
use Composer\Autoload\ClassLoader;
use Doctrine\DBAL\Platforms;
use Doctrine\ORM\PersistentCollection;
use Doctrine\ORM\UnitOfWork;
use LogicException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Tests\Reliances\Wildcards;
use RedisLock\Symfony\Bus\HandlerMiddleware;
use RedisLock\Symfony\Checkpoint;
use RedisLock\Symfony\DependencyInjection\MiddlewarePass;
use RedisLock\Symfony\Handling\LockGate;
use RedisLock\Symfony\Messenger;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Support\Connections;
use RedisLock\Symfony\Support\SafePoint;
use RedisLock\Symfony\Tests\Stop\Kernel;
use RedisLock\Symfony\Tests\Stop\Task;
use RedisLock\Symfony\Tests\Support\Redis;
use ReflectionClass;
use ReflectionClassConstant;
use ReflectionProperty;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\Compiler\PassConfig;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\Messenger\Bridge\Doctrine\Transport\DoctrineTransport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

require_once __DIR__ . '/../../../pdo/tests/Reliances/Wildcards.php';

/**
 * The details of Symfony and Doctrine that the package relies on, and what it does without them.
 * Their owners do not promise them, so a change must fail a test or throw. Add each new one to this list.
 * The last entry loses only a convenience.
 *
 * MiddlewarePass
 *   The parameter BUS.middleware, before MessengerPass reads it; messenger.senders_locator.
 *   On a change: LogicException for a message that needs a lock.
 *
 * Requeueing/Sqs
 *   The bridge's class names, and AmazonSqsTransport::$handleRetries.
 *   On a change: Nothing: the tests use a stand-in. Compare it with each new bridge.
 *
 * Requeueing/Redelivery
 *   DoctrineTransport::$connection and its getConfiguration(); ack() takes the last DoctrineReceivedStamp, and accepts
 *   an ID that no row has.
 *   On a change: RelianceTest, RedeliveryTest. Without the property, the message is requeued with a warning.
 *
 * Requeueing/ConsumerGroups
 *   RedisTransport::$connection, and its $stream, $deleteAfterAck, $deleteAfterReject and Redis client.
 *   On a change: Nothing: the tests use a stand-in. Compare it with each new bridge.
 *
 * Requeueing/MessageLabel
 *   The names of RedisReceivedStamp and BeanstalkdReceivedStamp.
 *   On a change: Nothing: only bridges without a TransportMessageIdStamp need them.
 *
 * Handling/Routing, Requeueing/Requeue
 *   The stamps with which send_message forwards a received message; TrustStamp.
 *   On a change: Nothing: Symfony82Test uses stand-ins. Compare them with each new Messenger.
 *
 * HandlersPass
 *   The first argument of BUS.messenger.handlers_locator, of its descriptors and of their method wrappers.
 *   On a change: MisplacedLockTest, RedundantLockTest.
 *
 * MiddlewarePass
 *   The ids and the order of Messenger's middleware; a repeated service keeps its first place.
 *   On a change: RelianceTest, MiddlewareOrderTest.
 *
 * MiddlewarePass, FencedWritesPass
 *   The id BUS.messenger.handlers_locator.
 *   On a change: The container does not compile.
 *
 * FencedWritesPass
 *   The parameters doctrine.connections, default_connection, entity_managers; default names of three tables.
 *   On a change: A fenced message throws; CurrentDataTest for the managers.
 *
 * FencedWritesPass, OncePass
 *   The id of dispatch_after_current_bus; the call setMiddlewares() of doctrine.dbal.NAME_connection.configuration.
 *   On a change: OnceUnfinishedTest, OnceServiceTest.
 *
 * HooksPass, ConnectionsPass
 *   Classes, ids and first arguments of pools, connections, the HTTP client and transport factories.
 *   On a change: RelianceTest.
 *
 * LockStorePass, SemaphoreStorePass, DoctrineTransportFactory
 *   The factories of the lock and semaphore stores; the option check_delayed_interval.
 *   On a change: Symfony refuses the DSN or the option.
 *
 * Locks/LazyLockFactory
 *   DeduplicateMiddleware creates its locks through createLockFromKey().
 *   On a change: Error, because that factory has no store of its own.
 *
 * LazyDeduplication
 *   DeduplicateMiddleware only passes a message on if that has no DeduplicateStamp.
 *   On a change: Nothing. Compare it with each new Messenger.
 *
 * Once/DeduplicationTtl
 *   DeduplicateMiddleware needs only a LockFactory, and passes its TTL to createLockFromKey().
 *   On a change: OnceDeduplicationTest.
 *
 * The bundle and its passes
 *   The tag container.hot_path.
 *   On a change: A dispatch gets slower, which bench/pages shows.
 *
 * Support/SafePoint
 *   The methods that bear an exception.
 *   On a change: RelianceTest, for public methods under a wildcard. An unlisted method is never stopped.
 *
 * Dbal/DbalConnection
 *   The first word of a savepoint's SQL.
 *   On a change: RelianceTest.
 *
 * Reload/IdentityMap, Collections
 *   The ORM's internal removeFromIdentityMap(), setOriginalEntityProperty(), takeSnapshot(),
 *   getMapping(); stack: commit, dispatchPostFlushEvent.
 *   On a change: Error if one is gone; ReloadTest, ReloadHarmTest, CurrentDataTest, ReloadPropertyTest if it does
 *   something else.
 *
 * Reload/Unflushed
 *   The unit of work's private orphanRemovals.
 *   On a change: OnceEarlierChangesTest.
 *
 * Reload/Snapshot, Flush/Changes
 *   The ORM's internal getInsertDiff() and getDeleteDiff().
 *   On a change: ReloadConflictTest.
 *
 * Reload/CollectionOrigins, Origin
 *   That a hydrator removes itself from the event manager, its private lists of collections at that time, and the
 *   names in a scalar result; stack: the hydrator's caller.
 *   On a change: ReloadFetchJoinTest.
 *
 * Reload/NewerVersion
 *   The reference count that debug_zval_dump() prints for a string.
 *   On a change: ReloadVersionTest.
 *
 * Reload/SessionUser
 *   The request attribute _security_firewall_run, how ContextListener compares users, and the firewalls' dispatchers.
 *   On a change: SessionUserTest.
 *
 * Writes/Databases, for Fenced and Flush/FlushingCallback
 *   Stack: UnitOfWork::commit, and any other method of it that calls a listener.
 *   On a change: FencedServiceTest, FlushTest.
 *
 * Once/ConvertedValues
 *   The ORM's internal setOriginalEntityProperty().
 *   On a change: Error if one is gone; OnceConvertedValuesTest if it does something else.
 *
 * DbalFence, DbalMiddleware, SchemaListener
 *   DBAL's internal Driver\PDO\Exception::new() and PDOException::new(); commit()'s return type and SchemaEditor as
 *   signs of a version.
 *   On a change: Error; the conflict in composer.json.
 *
 * TakesInOneStep, TaskLease, FencingLock
 *   Stack: Lock, Semaphore, Scheduler's Checkpoint, DeduplicateMiddleware, LockableTrait.php.
 *   On a change: A lock has its plain lease, or a failed release throws.
 */
final class RelianceTest extends TestCase
{
	public function testTheBundleFindsWhatItHooksInto(): void
	{
		$seen = [];
		$redis = str_replace('redislock+unix:', 'redis:', Redis::shared()->dsn);
		new Kernel([
			'redislock' => ['fence_writes' => false, 'messenger' => ['grace' => 30]],
			'doctrine' => ['dbal' => ['url' => 'sqlite:///:memory:']],
			'framework' => [
				'lock' => 'flock',
				'http_client' => [],
				'mailer' => ['dsn' => 'null://null'],
				'cache' => ['app' => 'cache.adapter.redis', 'default_redis_provider' => $redis],
			],
		], services: function (ContainerBuilder $container) use (&$seen): void {
			self::addPass($container, 1, function (ContainerBuilder $container) use (&$seen): void {
				$seen['middleware'] = array_column($container->getParameter('messenger.bus.default.middleware'), 'id');
			});
			self::addPass($container, 9, function (ContainerBuilder $container) use (&$seen): void {
				$seen['ids'] = $container->getServiceIds();
				$seen['pool'] = $container->findDefinition('cache.app')->getClass();
				$seen['connections'] = $container->getDefinition(Connections::class)->getArgument(0);
				foreach ($container->getDefinitions() as $service) {
					$seen['wrappers'][] = ($service->getArguments()[0] ?? null) instanceof $service
						? $service->getArgument(0)->getClass()
						: null;
				}
			}, PassConfig::TYPE_BEFORE_REMOVING);
		});

		// For each new middleware of Messenger, decide whether it runs under the lock.
		$before = (new ReflectionClassConstant(MiddlewarePass::class, 'BEFORE'))->getValue();
		$alsoBefore = (new ReflectionClassConstant(MiddlewarePass::class, 'ALSO_BEFORE'))->getValue();
		$place = array_search(MiddlewarePass::MIDDLEWARE, $seen['middleware'], true);
		$outside = array_slice($seen['middleware'], 0, $place);
		$this->assertSame([], array_diff($outside, $before, $alsoBefore));
		// Behind the gate, a message that was dropped or requeued does not start its next step.
		$chain = array_intersect(['chain'], $seen['middleware']);
		$handling = [HandlerMiddleware::class, 'handle_message'];
		$this->assertSame(
			['send_message', LockGate::class, ...$chain, ...$handling],
			array_values(array_diff(array_slice($seen['middleware'], $place + 1), ['deduplicate_middleware'])),
		);
		$ids = [
			'messenger.routable_message_bus',
			'.redislock.messenger.transport.doctrine.factory',
			'.redislock.mailer.transport_factory.smtp',
			'redislock.fenced_writes.default',
		];
		if (class_exists('Symfony\Component\Messenger\Middleware\DeduplicateMiddleware')) {
			$ids[] = 'messenger.middleware.deduplicate_middleware';
		}
		$this->assertSame([], array_diff($ids, $seen['ids']));
		$this->assertSame(Checkpoint\Cache\RedisAdapter::class, $seen['pool']);
		$this->assertContains(Checkpoint\HttpClient::class, $seen['wrappers']);
		$connections = array_map(strval(...), $seen['connections']->getValues());
		$this->assertContains('doctrine.dbal.default_connection', $connections);
		$this->assertNotSame([], preg_grep('/^\.cache_connection\./', $connections));
	}

	public function testWithoutTheListOfMiddlewareOnlyALockedMessageFails(): void
	{
		$this->assertOnlyALockedMessageFails(function (ContainerBuilder $container): void {
			$name = 'messenger.bus.default.middleware';
			self::addPass($container, 11, function (ContainerBuilder $container) use ($name): void {
				$container->setParameter('renamed', $container->getParameter($name));
				$container->getParameterBag()->remove($name);
			});
			self::addPass($container, 8, fn ($container) =>
				$container->setParameter($name, $container->getParameter('renamed')));
		});
	}

	public function testWithoutTheSendersLocatorOnlyALockedMessageFails(): void
	{
		$this->assertOnlyALockedMessageFails(function (ContainerBuilder $container): void {
			self::addPass($container, 11, function (ContainerBuilder $container): void {
				$container->setDefinition('renamed', $container->getDefinition('messenger.senders_locator'));
				$container->removeDefinition('messenger.senders_locator');
			});
			self::addPass($container, 8, fn ($container) =>
				$container->setAlias('messenger.senders_locator', 'renamed'));
		});
	}

	public function testADoctrineTransportKeepsItsTimeoutInAPrivateProperty(): void
	{
		$app = new Kernel([
			'doctrine' => ['dbal' => ['url' => 'sqlite:///:memory:']],
			'framework' => ['messenger' => ['transports' => ['db' => 'doctrine://default?redeliver_timeout=7']]],
		], ['messenger.transport.db']);
		$property = new ReflectionProperty(DoctrineTransport::class, 'connection');
		$configuration = $property->getValue($app->get('messenger.transport.db'))->getConfiguration();
		$this->assertSame([true, 7], [$property->isPrivate(), (int) $configuration['redeliver_timeout']]);
	}

	public function testTheInternalMethodsOfTheOrmExist(): void
	{
		$methods = [
			UnitOfWork::class => ['removeFromIdentityMap', 'setOriginalEntityProperty', 'dispatchPostFlushEvent'],
			PersistentCollection::class => ['getMapping', 'getSnapshot', 'takeSnapshot', 'setDirty', 'unwrap'],
		];
		foreach ($methods as $class => $names) {
			foreach ($names as $name) {
				$this->assertTrue(method_exists($class, $name), "$class::$name");
			}
		}
		// IdentityMap looks for it on the stack.
		$source = file_get_contents((new ReflectionClass(UnitOfWork::class))->getFileName());
		$this->assertStringContainsString('$this->dispatchPostFlushEvent()', $source);
	}

	/** DbalConnection follows the levels of a transaction by these words. */
	#[Group('fence')]
	public function testTheFirstWordsOfSavepoints(): void
	{
		$platforms = [Platforms\PostgreSQLPlatform::class, Platforms\MySQLPlatform::class];
		foreach ([...$platforms, Platforms\SQLServerPlatform::class, Platforms\OraclePlatform::class] as $class) {
			$platform = new $class();
			$this->assertMatchesRegularExpression('/^SAVE(POINT)? /', $platform->createSavePoint('a'));
			$this->assertStringStartsWith('ROLLBACK ', $platform->rollbackSavePoint('a'));
			if ($platform->supportsReleaseSavepoints()) {
				$this->assertStringStartsWith('RELEASE ', $platform->releaseSavePoint('a'));
			}
		}
	}

	#[Group('fence'), Group('wildcards')]
	public function testEveryMethodUnderAWildcardOfSafePointIsKnown(): void
	{
		$table = (new ReflectionClassConstant(SafePoint::class, 'STOPPABLE'))->getValue();
		$vendor = dirname((new ReflectionClass(ClassLoader::class))->getFileName(), 2);
		$wildcards = new Wildcards($table, '', "$vendor/symfony", "$vendor/doctrine");
		$this->assertArrayHasKey('Doctrine/ORM/EntityManager flush', $wildcards->covered());
		$this->assertSame([], $wildcards->missingFrom(__DIR__ . '/../stoppable-methods.txt'), Wildcards::ADVICE);
	}

	private function assertOnlyALockedMessageFails(Closure $change): void
	{
		$bus = (new Kernel(['redislock' => []], services: $change))->get('messenger.default_bus');
		$runs = 0;
		$received = new Envelope(new Task(function () use (&$runs): void {
			$runs++;
		}), [new ReceivedStamp('tasks')]);
		$bus->dispatch($received);
		try {
			$bus->dispatch($received, [new LockStamp('reliance')]);
			$message = 'handled without a lock';
		} catch (LogicException $refusal) {
			$message = $refusal->getMessage();
		}
		$this->assertStringContainsString('Task needs a lock, but redislock/symfony cannot add', $message);
		$this->assertSame(1, $runs);
	}

	private static function addPass(
		ContainerBuilder $container,
		int $priority,
		Closure $process,
		string $type = PassConfig::TYPE_BEFORE_OPTIMIZATION,
	): void {
		$container->addCompilerPass(new class ($process) implements CompilerPassInterface {
			public function __construct(private Closure $process)
			{
			}

			public function process(ContainerBuilder $container): void
			{
				($this->process)($container);
			}
		}, $type, $priority);
	}
}
