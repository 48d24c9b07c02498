<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Dbal;

use DAMA\DoctrineTestBundle\Doctrine\DBAL\StaticDriver;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\App\CounterPage;
use RedisLock\Symfony\Tests\Fence\App\Kernel;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Tests\Support\Environment;
use ReflectionProperty;
use Symfony\Component\Messenger\Stamp\HandledStamp;

/** DAMA's bundle begins a transaction while DBAL connects, and keeps it open for an application's whole test. */
#[Group('fence')]
final class DamaTest extends FenceTestCase
{
	private Kernel $kernel;

	protected function tearDown(): void
	{
		StaticDriver::rollBack();
		StaticDriver::setKeepStaticConnections(false);
		// The bundle has no way to close its connections, and would use them in the next test.
		(new ReflectionProperty(StaticDriver::class, 'connections'))->setValue(null, []);
		$this->kernel->shutdown();
		unset($this->kernel);
		parent::tearDown();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheNextHolderCanWriteIfTheFirstOneHasConnected(string $driver): void
	{
		$this->start($driver);
		$bus = $this->kernel->getContainer()->get('test.service_container')->get('messenger.default_bus');
		$increment = new Work(static fn ($db) => $db->transactional(static function ($db): int {
			$db->executeStatement('UPDATE counters SET n = n + 1 WHERE id = 1');
			return $db->fetchOne('SELECT n FROM counters WHERE id = 1');
		}));
		$handle = static fn () => $bus->dispatch($increment, [Shop::stamp()])->all(HandledStamp::class)[0]->getResult();
		$this->assertSame([1, 2], [$handle(), $handle()]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAFeatureTestOfAControllerThatUsesFenced(string $driver): void
	{
		$shop = $this->start($driver);
		$get = fn (array $query): string => $this->kernel->handle(CounterPage::request($query))->getContent();
		$this->assertSame('1', $get([]));
		$get(['invalid' => 1]);
		$this->assertSame(['2', '3'], [$get(['transaction' => 1]), $get([])]);
		$this->assertSame([0, 0], $shop->counters(), 'nothing is committed');
	}

	/** @return Shop another application, which has prepared the tables */
	private function start(string $driver): Shop
	{
		$shop = $this->shop($driver);
		$isDbal3 = method_exists($shop->db, 'getEventManager');
		Environment::export(['APP_SETTINGS' => json_encode([
			'dama' => true,
			'page' => true,
			'redislock' => ['fence_writes' => true],
			'connections' => $isDbal3 ? ['default' => ['use_savepoints' => true]] : [],
		])]);
		StaticDriver::setKeepStaticConnections(true);
		$this->kernel = new Kernel();
		$this->kernel->boot();
		return $shop;
	}
}
