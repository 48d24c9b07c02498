<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Dbal;

use Doctrine\DBAL\Connection;
use Doctrine\DBAL\DriverManager;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;

/** A handler can open a second session with the parameters and the middlewares of its fenced connection. */
#[Group('fence')]
final class CopiedConnectionTest extends FenceTestCase
{
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testTheCopyCanBeginBeforeTheOriginalHasConnected(string $driver): void
	{
		$shop = $this->shop($driver);
		$shop->db->close();
		$shop->handle(static function (Connection $db): void {
			$copy = DriverManager::getConnection($db->getParams(), $db->getConfiguration());
			$copy->transactional(static function (Connection $copy) use ($db): void {
				$count = $copy->fetchOne('SELECT COUNT(*) FROM counters');
				$db->executeStatement('UPDATE counters SET n = ? WHERE id = 1', [$count]);
			});
			$copy->close();
		});
		$this->assertSame([2, 0], $shop->counters());
	}
}
