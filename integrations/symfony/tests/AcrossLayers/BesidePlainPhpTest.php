<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\AcrossLayers;

use Closure;
use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Client;
use RedisLock\NotAcquiredException;
use RedisLock\Pdo\Fenced;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Redis;

/** Symfony and the call of redislock/pdo share a lock and a fence table. */
#[Group('fence')]
final class BesidePlainPhpTest extends FenceTestCase
{
	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testEachKeepsTheOtherOutAndRejectsItsLateWrite(string $driver): void
	{
		$shop = $this->shop($driver);
		$client = new Client(str_replace('redislock+', '', Redis::shared()->dsn));
		$plain = new Fenced($shop->other, $client);
		$plainly = static fn (Closure $work) => $plain->run('a', $work, wait: 0.0);
		$set = static fn (int $value): string => "UPDATE counters SET n = $value WHERE id = 1";
		$this->assertRefused(fn () => $shop->handle(function (Connection $db) use ($shop, $plainly, $set): void {
			$db->fetchOne('SELECT n FROM counters');
			$rival = static fn () => $plainly(static fn () => $shop->other->exec($set(10)));
			$this->assertInstanceOf(NotAcquiredException::class, $this->failureOf($rival));
			Redis::shared()->command('FLUSHALL');
			$rival();
			$db->executeStatement($set(1));
		}));
		$this->assertEquals([10, 0], $shop->counters());

		// On SQLite and MySQL, unlike MariaDB, the plain call's transaction keeps its successor waiting.
		if ($driver === 'pgsql' || ($driver === 'mysql' && !getenv('TEST_MYSQL'))) {
			$this->assertRefused(static fn () => $plainly(static function () use ($shop, $set): void {
				Redis::shared()->command('FLUSHALL');
				$shop->handle(static fn (Connection $db) => $db->executeStatement($set(11)));
				$shop->other->exec($set(500));
			}));
			$this->assertEquals([11, 0], $shop->counters());
		}
	}
}
