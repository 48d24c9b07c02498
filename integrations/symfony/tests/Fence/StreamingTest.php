<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence;

use PDO;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Pdo\Dialect\Sql;
use RedisLock\Pdo\Tests\Promise\SetUps;

require_once __DIR__ . '/../../../pdo/tests/Promise/load.php';

/** PostgreSQL only streams since PHP 8.5. On an older PHP, these programs run with buffered results. */
#[Group('fence')]
final class StreamingTest extends FenceTestCase
{
	private const READ = 'SELECT generate_series(1, 3)';

	public function testACallerMayDispatchInTheLoopOfItsCursor(): void
	{
		$shop = $this->streamingShop();
		// The second loop finds a connection that has already been fenced.
		foreach ([3, 6] as $total) {
			$ids = [];
			foreach ($shop->db->iterateColumn(self::READ) as $ids[]) {
				$shop->handle(fn ($db) => $db->executeStatement('UPDATE counters SET n = n + 1'));
			}
			$this->assertSame([[1, 2, 3], [$total, $total]], [$ids, $shop->counters()]);
		}
	}

	public function testAResultThatTheCallerHasGivenUpDoesNotFailAHandler(): void
	{
		$shop = $this->streamingShop();
		$result = $shop->db->executeQuery(self::READ);
		$this->assertSame(1, $result->fetchOne());
		$shop->db->executeStatement('UPDATE counters SET n = 1');
		$shop->handle(fn ($db) => $db->executeStatement('UPDATE counters SET n = n + 1'));
		$result = $shop->db->executeQuery(self::READ);
		$result->free();
		$shop->handle(fn ($db) => $db->executeStatement('UPDATE counters SET n = n + 1'));
		$this->assertSame([3, 3], $shop->counters());
	}

	public function testOurQueriesLeaveNoFreedStatementBehindWithoutPrepares(): void
	{
		// On a later PHP, an application without prepares relies on PHP's own fix.
		$options = [PDO::ATTR_PREFETCH => 0, PDO::ATTR_EMULATE_PREPARES => PHP_VERSION_ID <= 80509];
		$pdo = new PDO(getenv('REDISLOCK_PGSQL_DSN'), options: $options);
		$this->assertSame([[1], [2], [3]], Sql::rows($pdo, self::READ));
		// Overwrite the memory of our statements, so that PHP crashes if it still uses that.
		$filler = array_map(static fn (int $i) => str_repeat("\xff", 56 + $i % 32), range(1, 100_000));
		$this->assertSame([1, 2, 3], $pdo->query(self::READ)->fetchAll(PDO::FETCH_COLUMN));
		unset($filler);
	}

	private function streamingShop(): Shop
	{
		$options = SetUps::of('pgsql')['streaming']->pdoOptions();
		return $this->shop('pgsql', ['connections' => ['default' => ['options' => $options]]]);
	}
}
