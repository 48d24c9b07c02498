<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Dbal;

use Closure;
use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;

/** While a result is unread, no commit or rollback reaches MySQL. A later commit must then still be checked. */
#[Group('fence')]
final class UnreadResultTest extends FenceTestCase
{
	/** @return iterable<string, array{Closure}> */
	public static function ends(): iterable
	{
		yield 'mysql, commit()' => [static fn (Connection $db) => $db->commit()];
		yield 'mysql, rollBack()' => [static fn (Connection $db) => $db->rollBack()];
		yield 'mysql, COMMIT' => [static fn (Connection $db) => $db->executeStatement('COMMIT')];
		yield 'mysql, ROLLBACK' => [static fn (Connection $db) => $db->executeStatement('ROLLBACK')];
	}

	#[DataProvider('ends')]
	public function testAStaleHandlerIsRejected(Closure $end): void
	{
		$shop = $this->shop('mysql');
		$this->assertRefused(fn () => $shop->handle(function (Connection $db) use ($shop, $end): void {
			$this->writeAndFailToEnd($db, $end);
			$shop->overtake();
			$db->executeStatement('COMMIT');
		}));
		$this->assertSame([0, 0], $shop->counters());
	}

	#[DataProvider('ends')]
	public function testAHolderCommits(Closure $end): void
	{
		$shop = $this->shop('mysql');
		$shop->handle(function (Connection $db) use ($end): void {
			$this->writeAndFailToEnd($db, $end);
			$db->executeStatement('COMMIT');
			$db->close();
		});
		$this->assertSame([1, 0], $shop->counters());
	}

	private function writeAndFailToEnd(Connection $db, Closure $end): void
	{
		$db->beginTransaction();
		$db->executeStatement('UPDATE counters SET n = 1 WHERE id = 1');
		$unread = $db->executeQuery('SELECT 1; SELECT 2');
		$this->failureOf(static fn () => $end($db));
		$unread->free();
	}
}
