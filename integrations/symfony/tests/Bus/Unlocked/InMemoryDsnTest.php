<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus\Unlocked;

use Error;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\LockProvider;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\Messenger\LockStamp;
use stdClass;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\ContainerInterface;

/** Locks in memory keep no other process out, so only development and tests may take them. */
final class InMemoryDsnTest extends TestCase
{
	#[TestWith(['prod'])]
	#[TestWith(['staging'])]
	public function testEveryWayToALockIsRefused(string $environment): void
	{
		$services = self::start($environment, false);
		// A build may create this service.
		$client = $services->get('client');
		$ways = [
			static fn () => $client->lock('a', ttl: 5.0),
			static fn () => $client->semaphore('a', 2),
			static fn () => $services->get('locks')->createLock('a')->acquire(),
			static fn () => $services->get('bus')->dispatch(new stdClass(), [new LockStamp('a')]),
		];
		foreach ($ways as $way) {
			try {
				$way();
				$this->fail('It was not refused.');
			} catch (Error $refusal) {
				$this->assertStringContainsString('Set redislock.dsn to a Redis server', $refusal->getMessage());
			}
		}
	}

	#[TestWith(['dev', false])]
	#[TestWith(['test', false])]
	#[TestWith(['behat', true])]
	public function testDevelopmentAndTestsMayUseIt(string $environment, bool $isTest): void
	{
		$this->assertTrue(self::start($environment, $isTest)->get('locks')->createLock('a')->acquire());
	}

	private static function start(string $environment, bool $isTest): ContainerInterface
	{
		return Kernel::start(static function (ContainerBuilder $container) use ($environment, $isTest): void {
			$container->setParameter('kernel.environment', $environment);
			$container->loadFromExtension('framework', ['test' => $isTest]);
			$container->loadFromExtension('redislock', ['dsn' => 'in-memory']);
			$ids = ['client' => LockProvider::class, 'locks' => LockFactory::class, 'bus' => 'messenger.default_bus'];
			foreach ($ids as $alias => $id) {
				$container->setAlias($alias, $id)->setPublic(true);
			}
		});
	}
}
