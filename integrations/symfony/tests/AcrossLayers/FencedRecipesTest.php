<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\AcrossLayers;

use DomainException;
use InvalidArgumentException;
use PDO;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Client;
use RedisLock\LostException;
use RedisLock\MutexFactory;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Fence\Webhook\Wallets;
use RedisLock\Symfony\Tests\Fence\Webhook\WebhookTestCase;
use RedisLock\Testing\FakeClient;
use RedisLock\Tests\Support\Environment;

/** The examples of docs/symfony/requests.md. */
#[Group('fence')]
final class FencedRecipesTest extends WebhookTestCase
{
	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheTestOfALostLock(string $driver): void
	{
		$this->start('bus', $driver);
		// The client is only created for the first lock.
		Environment::export(['REDISLOCK_DSN' => 'in-memory']);
		$container = $this->app->getContainer()->get('test.service_container');
		$entities = $this->entities;
		$wallets = $this->app->service(Wallets::class);
		$locks = $container->get(MutexFactory::class);
		$entities->getEventManager()->addEventListener('onFlush', new class ($locks) {
			public function __construct(private FakeClient $locks)
			{
			}

			public function onFlush(): void
			{
				$this->locks->forceRelease('wallet:1');
				$this->locks->advance(30.0);
			}
		});
		try {
			$wallets->transfer(1, 2, 100);
			$this->fail('The write was not rejected');
		} catch (LostException) {
			$this->assertSame([1000, 1000], $entities->getConnection()->fetchFirstColumn('SELECT cents FROM wallets'));
		}
	}

	public function testAWithdrawalAndTransfers(): void
	{
		$this->start('bus', 'mysql');
		$wallets = $this->app->service(Wallets::class);
		$this->assertSame(900, $wallets->withdraw(1, 100));
		$problem = $this->failureOf(static fn () => $wallets->withdraw(1, -100));
		$this->assertInstanceOf(InvalidArgumentException::class, $problem);
		$wallets->transfer(2, 1, 300);
		foreach ([[2, 1, 701], [1, 3, 1]] as $transfer) {
			$problem = $this->failureOf(static fn () => $wallets->transfer(...$transfer));
			$this->assertInstanceOf(DomainException::class, $problem);
			$this->app->service('doctrine')->resetManager();
		}
		$this->assertSame([1200, 700], $this->column('SELECT cents FROM wallets ORDER BY id'));
	}

	public function testTheLoopOverEntitiesReloadsOnlyTheCurrentOne(): void
	{
		$this->start('bus', 'mysql');
		$this->other->exec('INSERT INTO wallets (id, cents) VALUES (' . implode(', -5), (', range(3, 42)) . ', -5)');
		$this->entities->getEventManager()->addEventListener('postLoad', new class ($this->other) {
			public function __construct(private ?PDO $other)
			{
			}

			public function postLoad(): void
			{
				$this->other?->exec('UPDATE wallets SET cents = 70 WHERE id = 42');
				$this->other = null;
			}
		});
		$reads = fn (): int => (int) $this->other->query("SHOW GLOBAL STATUS LIKE 'Handler_read_key'")->fetchColumn(1);
		$before = $reads();
		$this->app->service(Wallets::class)->forgiveDebts();
		$this->assertLessThan(40 * 15, $reads() - $before);
		$this->assertSame([0, 70], $this->column('SELECT DISTINCT cents FROM wallets WHERE id > 2 ORDER BY cents'));
	}

	public function testTheLoopChargesEachWalletOnceWhateverHappens(): void
	{
		$this->start('bus', 'mysql');
		$this->other->exec('INSERT INTO wallets (id, cents) VALUES (3, 1000), (4, 1000)');
		$busy = $this->app->service(Client::class)->lock('wallet:2', 600.0);
		$busy->acquire();
		$this->entities->getEventManager()->addEventListener('postLoad', new class ($this->other) {
			public function __construct(private ?PDO $other)
			{
			}

			public function postLoad(): void
			{
				$this->other?->exec("UPDATE redislock_fences SET fence = fence + 1 WHERE resource = 'wallet:1'");
				$this->other?->exec('DELETE FROM wallets WHERE id = 3');
				$this->other = null;
			}
		});
		$wallets = $this->app->service(Wallets::class);
		$this->assertSame([1, 2], $wallets->chargeFees('2027-01'));
		$busy->release();
		$this->assertSame([], $wallets->chargeFees('2027-01'));
		$misspelled = static fn () => $wallets->chargeFees('2027-1');
		$this->assertInstanceOf(\InvalidArgumentException::class, $this->failureOf($misspelled));
		$this->assertSame([900, 900, 900], $this->column('SELECT cents FROM wallets ORDER BY id'));
	}
}
