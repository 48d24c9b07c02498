<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Writes;

use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\RecordedConnection;
use RedisLock\Symfony\Tests\Fence\Shop;

/** A list of locks costs the database what one lock costs. */
#[Group('fence')]
final class ListCostTest extends FenceTestCase
{
	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAHundredLocksNeedTheStatementsOfOne(string $driver): void
	{
		$connections = ['default' => ['wrapper_class' => RecordedConnection::class]];
		$shop = $this->shop($driver, ['fenced' => true, 'once' => true, 'connections' => $connections]);
		$pdo = $shop->db->getNativeConnection();
		$counter = $shop->entities->find(Counter::class, 1);
		$writes = static function () use ($shop, $counter): void {
			$counter->n++;
			$shop->db->executeStatement('UPDATE counters SET n = n + 1 WHERE id = 2');
		};
		$ways = [
			'single write and flush' => $writes,
			'transaction' => static fn () => $shop->entities->wrapInTransaction($writes),
			'once()' => static fn () => $shop->service('once')->run(uniqid('order:'), $writes),
			'DDL' => static fn () => [$writes(), $shop->db->executeStatement('DROP TABLE IF EXISTS absent')],
		];
		foreach ($ways as $way => $work) {
			// The first run also asks about the session and the tables.
			foreach ([1, 1, 100] as $locks) {
				$names = array_map(static fn (int $id): string => "counter:$id", range(1, $locks));
				$costs[$locks] = $pdo->costOf(static fn () => $shop->service('fenced')->run($names, $work));
			}
			$this->assertGreaterThan(1, $costs[1]['commits']);
			$this->assertSame($costs[1], $costs[100], $way);
		}
		$this->assertSame([12, 12], $shop->counters());
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheErrorNamesTheLostLock(string $driver): void
	{
		$shop = $this->shop($driver, ['fenced' => true]);
		foreach (['a', 'b', 'c'] as $lost) {
			$work = static function () use ($shop, $lost): void {
				$shop->db->fetchOne('SELECT n FROM counters');
				$shop->overtake($lost);
				$shop->db->executeStatement('UPDATE counters SET n = 1');
			};
			$loss = $this->failureOf(static fn () => $shop->service('fenced')->run(['c', 'a', 'b'], $work, ttl: 3600));
			$this->assertStringContainsString("stale for \"$lost\"", $loss->getMessage());
			$this->assertSame([0, 0], $shop->counters());
		}
	}
}
