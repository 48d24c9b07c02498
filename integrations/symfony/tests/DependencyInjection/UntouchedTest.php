<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\DependencyInjection;

use Closure;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Stop;
use RedisLock\Symfony\Tests\Stop\Kernel;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Testing\FakeClient;
use stdClass;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** What an application had before there were checkpoints: the types of its services, and work that runs once. */
final class UntouchedTest extends TestCase
{
	private const OFF = ['checkpoints' => false];

	private const SERVICES = [
		'cache.app', 'cache.app.taggable', 'cache.system', 'tagged', 'redis_tagged', 'files', 'http_client', 'scoped',
		'http_client.transport', 'mailer', 'mailer.transports', 'mailer.transport_factory', 'database_connection',
		'mailer.transport_factory.smtp', 'messenger.transport_factory', 'messenger.transport.doctrine.factory',
	];

	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
	}

	public function testInjectedServicesKeepTheirTypes(): void
	{
		$nothing = ['fence_writes' => false, 'messenger' => self::OFF];
		[$alone, $on, $off] = array_map(self::services(...), [null, [], $nothing]);
		foreach (self::SERVICES as $id) {
			$this->assertInstanceOf($alone[$id]::class, $on[$id], $id);
			$this->assertSame($alone[$id]::class, $off[$id]::class, $id);
		}
		$driver = fn (array $services) => $services['database_connection']->getDriver()::class;
		$this->assertSame($driver($alone), $driver($off));
		$alone['cache.app']->get('key', fn () => 'stored before');
		$this->assertSame('stored before', $on['cache.app']->getItem('key')->get());
	}

	#[TestWith([[]])]
	#[TestWith([self::OFF])]
	public function testTheFenceOfALeaseThatRanOut(array $settings): void
	{
		$this->assertSame(['done'], $this->attempts($settings, function (MessageLock $lock): void {
			Eventually::true('the lease ends', fn () => !$lock->isHeld());
			$this->assertGreaterThan(0, $lock->fence);
		}, new LockStamp('task', 2.0, renewFor: 0.0)));
	}

	public function testTheFenceAfterRenewalHasEnded(): void
	{
		$this->assertSame(['done'], $this->attempts([], function (MessageLock $lock): void {
			Eventually::true('the lease ends', fn () => !$lock->isHeld());
			$this->assertGreaterThan(0, $lock->fence);
		}, new LockStamp('task', 2.0, renewFor: 2.0)));
	}

	public function testTheFenceOfALockThatATestMade(): void
	{
		$mutex = ($client = new FakeClient())->lock('task', 1.0);
		$lock = new MessageLock('task', $fence = $mutex->acquire(), $mutex);
		$client->advance(2.0);
		$this->assertSame($fence, $lock->fence);
	}

	public function testWithoutCheckpointsOnlyExplicitCallsThrow(): void
	{
		$isFirst = true;
		$reached = false;
		$work = function (MessageLock $lock, Kernel $app) use (&$isFirst, &$reached): void {
			if ($isFirst) {
				$isFirst = false;
				$app->get(Client::class)->forceRelease('task');
				$lock->renew();
				$app->get('messenger.default_bus')->dispatch(new stdClass(), [new TransportNamesStamp(['out'])]);
				$reached = $lock->fence > 0;
				$app->get(Checkpoints::class)->check();
			}
		};
		$this->assertSame(['stopped', 'done'], $this->attempts(self::OFF, $work, new LockStamp('task', 120.0)));
		$this->assertTrue($reached);
	}

	/** @return list<string> how each attempt ended */
	private function attempts(array $settings, Closure $work, LockStamp $stamp): array
	{
		$app = new Kernel([
			'redislock' => ['messenger' => $settings],
			'framework' => ['messenger' => ['transports' => ['out' => 'in-memory://']]],
		], [Client::class, Checkpoints::class]);
		$attempts = [];
		$app->queue(function (MessageLock $lock) use ($work, $app, &$attempts): void {
			$attempts[] = 'stopped';
			$work($lock, $app);
			$attempts[array_key_last($attempts)] = 'done';
		}, $stamp);
		$app->work();
		return $attempts;
	}

	/** @return array<string, object> as a service of the application gets them */
	private static function services(?array $redislock): array
	{
		$app = new Kernel([
			'redislock' => $redislock,
			'doctrine' => ['dbal' => ['driver' => 'pdo_pgsql', 'server_version' => '15']],
			'framework' => [
				'mailer' => ['dsn' => 'null://null'],
				'http_client' => ['scoped_clients' => ['scoped' => ['base_uri' => 'http://127.0.0.1']]],
				'cache' => [
					'prefix_seed' => 'seed',
					'app' => 'cache.adapter.redis',
					'default_redis_provider' => Redis::shared()->symfonyDsn(),
					'pools' => [
						'tagged' => ['tags' => true],
						'redis_tagged' => ['adapter' => 'cache.adapter.redis_tag_aware'],
						'files' => ['adapter' => 'cache.adapter.filesystem'],
					],
				],
			],
		], [], static function (ContainerBuilder $container): void {
			$references = array_map(fn (string $id) => new Reference($id), self::SERVICES);
			$container->register('injected', Stop\Injected::class)->setArguments($references)->setPublic(true);
		});
		return array_combine(self::SERVICES, $app->get('injected')->services);
	}
}
