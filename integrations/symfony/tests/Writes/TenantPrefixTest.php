<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Writes;

use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Writes\FenceTable;
use RedisLock\Symfony\Tests\Fence\App\TenantClients;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** Only a key prefix that the application's code chooses names a tenant. All other work is everybody's rival. */
#[Group('fence')]
final class TenantPrefixTest extends FenceTestCase
{
	/** @param array<string, mixed> $settings */
	#[TestWith([['redislock' => ['prefix' => 'one:']]], 'the setting')]
	#[TestWith([['redislock' => ['dsn' => '%env(REDISLOCK_DSN)%?prefix=one:']]], 'the DSN')]
	#[TestWith([[]], 'php.ini')]
	#[TestWith([['client' => 'one:']], 'a text in the service definition')]
	#[TestWith([['client' => '%env(APP_FOLDER)%']], 'a variable in the service definition')]
	public function testAConfiguredPrefixNamesNoTenant(array $settings): void
	{
		$shop = $this->shop('sqlite', $settings);
		$this->assertRefused(static fn () => self::writeAfter($shop, 'two:'));
		$this->assertSame([0, 0], $shop->counters());
	}

	#[TestWith(['factory'])]
	#[TestWith(['argument'])]
	public function testOnlyItsOwnSuccessorRejectsATenant(string $client): void
	{
		$shop = $this->shop('sqlite', ['client' => $client]);
		TenantClients::$prefix = 'one:';
		self::writeAfter($shop, 'two:');
		$this->assertRefused(static fn () => self::writeAfter($shop, 'one:'));
		$this->assertRefused(static fn () => self::writeAfter($shop, null));
		$this->assertSame([1, 1], $shop->counters());
	}

	#[TestWith(['central:'], 'that of the bundle')]
	#[TestWith([null], 'that of php.ini')]
	public function testTheFactoryCanReturnToTheCentralPrefix(?string $central): void
	{
		$shop = $this->shop('sqlite', ['client' => 'factory', 'redislock' => ['prefix' => 'central:']]);
		TenantClients::$prefix = 'one:';
		self::writeAfter($shop, 'two:');
		TenantClients::$prefix = $central;
		$this->assertRefused(static fn () => self::writeAfter($shop, 'two:'));
		$this->assertSame([1, 1], $shop->counters());
	}

	public function testTheFactoryNeedsNoDsnOfTheBundle(): void
	{
		$shop = $this->shop('sqlite', ['client' => 'factory', 'redislock' => ['dsn' => '%env(MISSING_DSN)%']]);
		TenantClients::$prefix = 'one:';
		self::writeAfter($shop, 'two:');
		$this->assertSame([1, 1], $shop->counters());
	}

	/** Handles a message that writes after a later holder with that tenant has recorded its token. */
	private static function writeAfter(Shop $shop, ?string $tenant): void
	{
		$table = new FenceTable($shop->other, FenceGuard::DEFAULT_TABLE, '');
		$shop->handle(static function (Connection $db) use ($table, $tenant): void {
			$db->fetchOne('SELECT n FROM counters');
			$table->claim([new Claim('a', (int) (microtime(true) * 1e6), tenant: $tenant)], thenBegin: false);
			$db->executeStatement('UPDATE counters SET n = n + 1');
		});
	}
}
