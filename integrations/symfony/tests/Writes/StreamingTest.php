<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Writes;

use Doctrine\DBAL\Driver\PDO\Connection;
use PDO;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Pdo\Sql\Sql;
use RedisLock\Pdo\Tests\Promise\SetUps;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Writes\StreamedResult;
use RedisLock\Tests\Support\Databases;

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

	public function testAFreedResultHasNoMoreRows(): void
	{
		$shop = $this->streamingShop();
		$result = $shop->db->executeQuery(self::READ);
		$shop->handle(fn ($db) => $db->executeStatement('UPDATE counters SET n = 1'));
		// Also spool a result by hand, because an older PHP never gets there.
		$spooled = (new StreamedResult((new Connection($shop->other))->query(self::READ)))->spool();
		foreach ([$result, $spooled] as $one) {
			$this->assertSame(1, $one->fetchOne());
			$one->free();
			$this->assertSame([false, []], [$one->fetchOne(), $one->fetchAllAssociative()]);
		}
	}

	/** Those versions of PHP keep a pointer to an unprepared statement after they have freed it. */
	public function testOurQueriesAreOnlyPreparedWherePhpCouldOtherwiseCrash(): void
	{
		$options = [PDO::ATTR_PREFETCH => 0, PDO::ATTR_EMULATE_PREPARES => true];
		$pdo = new PDO(Databases::dsn('pgsql'), options: $options);
		// The first query finds out whether the connection streams.
		Sql::rows($pdo, self::READ);
		$isPrepared = Sql::rows($pdo, 'SELECT name FROM pg_prepared_statements') !== [];
		$this->assertSame(PHP_VERSION_ID >= 80500 && PHP_VERSION_ID <= 80509, $isPrepared);
	}

	private function streamingShop(): Shop
	{
		$options = SetUps::of('pgsql')['streaming']->pdoOptions();
		return $this->shop('pgsql', ['connections' => ['default' => ['options' => $options]]]);
	}
}
