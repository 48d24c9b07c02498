<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\DependencyInjection;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Handling\Delivery;
use RedisLock\Symfony\Handling\FencedWrites;
use RedisLock\Symfony\Handling\HandlerGuard;
use RedisLock\Symfony\Handling\Locker;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\Once\DeduplicatedMessages;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use Symfony\Component\Messenger\Middleware\DeduplicateMiddleware;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** The services for locked messages are only created for the first such message. */
#[Group('fence')]
final class LazyServicesTest extends FenceTestCase
{
	private const SETTINGS = [
		'redislock' => ['fence_connections' => ['default'], 'messenger' => ['wake' => true]],
		'lock' => 'redislock',
		'middleware' => ['doctrine_transaction'],
	];

	public function testAMessageWithoutALockCreatesNone(): void
	{
		// The first shop may create the schema, which asks the lock stores for their tables.
		$this->shop('sqlite', self::SETTINGS);
		$shop = $this->shop('sqlite', self::SETTINGS);
		$created = static function () use ($shop): array {
			$container = $shop->service('kernel')->getContainer();
			$services = (fn (): array => [...$this->services, ...$this->privates])->call($container);
			$lazy = [Delivery::class, Locker::class, HandlerGuard::class, FencedWrites::class, LockStore::class];
			return array_values(array_intersect($lazy, array_map(get_debug_type(...), $services)));
		};
		$shop->queue(new Work());
		$shop->dispatch(new Work(fn () => $shop->dispatch(new Work(), new TransportNamesStamp('sync'))));
		$this->assertSame([], $created());
		$shop->handle(fn () => null);
		$this->assertSame([Delivery::class, Locker::class, HandlerGuard::class, FencedWrites::class], $created());
	}

	#[Group('since-symfony-7')]
	public function testOnlyAMessageWithADeduplicateStampCreatesTheServicesForIt(): void
	{
		$shop = $this->shop('sqlite', self::SETTINGS);
		$container = $shop->service('kernel')->getContainer();
		$created = fn (): array => array_values(array_intersect(
			[DeduplicateMiddleware::class, DeduplicatedMessages::class],
			array_map(get_debug_type(...), [...$this->services, ...$this->privates]),
		));
		$shop->queue(new Work());
		$this->assertSame([], $created->call($container));
		$shop->queue(new Work(), new DeduplicateStamp('a'));
		$this->assertSame([DeduplicateMiddleware::class, DeduplicatedMessages::class], $created->call($container));
	}

	#[Group('since-symfony-7')]
	public function testADecoratorOfTheDeduplicationSeesAMessageWithoutTheStamp(): void
	{
		$shop = $this->shop('sqlite', self::SETTINGS + ['stamping' => true]);
		$shop->queue(new Work());
		$shop->queue(new Work());
		$this->assertCount(1, $shop->column('SELECT id FROM messenger_messages'));
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['sqlite'])]
	public function testTheFirstLockMayComeInsideAMessageWithoutOne(string $driver): void
	{
		$shop = $this->shop($driver, self::SETTINGS);
		$isHeld = static fn (): bool => $shop->service(Client::class)->inspect('a')['held'];
		$shop->dispatch(new Work(function () use ($shop, $isHeld): void {
			$shop->handle(fn ($db) => $db->executeStatement('UPDATE counters SET n = 1'));
			$this->assertTrue($isHeld(), 'the outer transaction has not committed yet');
		}));
		$this->assertSame([false, [1, 1]], [$isHeld(), $shop->counters()]);
	}
}
