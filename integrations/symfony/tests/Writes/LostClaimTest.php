<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Writes;

use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** A failover of the database has lost the claim of a running handler. */
#[Group('fence')]
final class LostClaimTest extends FenceTestCase
{
	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testItIsRefusedInItsNewSession(string $driver): void
	{
		$shop = $this->shop($driver);
		$write = static fn (Connection $db) => $db->executeStatement('UPDATE counters SET n = n + 1 WHERE id = 1');
		foreach ([$write, static fn (Connection $db) => $db->transactional($write)] as $before => $then) {
			$handle = fn (int $lost) => $shop->handle(static function (Connection $db) use ($shop, $lost, $then) {
				$db->fetchOne('SELECT n FROM counters');
				$shop->other->exec("UPDATE redislock_fences SET fence = fence - $lost");
				$db->close();
				$then($db);
			});
			$this->assertRefused(static fn () => $handle(1));
			$this->assertEquals([$before, 0], $shop->counters());
			$handle(0);
			$this->assertEquals([$before + 1, 0], $shop->counters());
		}
	}
}
