<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use Closure;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;

/** Which fence table a job uses after it has set the table prefix to ''. */
final class EmptyTablePrefixTest extends DatabaseTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('sqlite');
		$this->database->pdo->exec(
			'CREATE TABLE shop_redislock_fences (resource BLOB PRIMARY KEY, fence INT, checks INT)',
		);
	}

	public function testAnOpenConnectionStaysOnThePrefixedTable(): void
	{
		$this->assertSame([1, 0], $this->claimsOf(static fn () => null));
	}

	public function testAConnectionThatReconnectsTakesThePlainTable(): void
	{
		$this->assertSame([0, 1], $this->claimsOf(static fn () => DB::reconnect()));
	}

	public function testAConnectionThatOpensAfterwardsTakesThePlainTable(): void
	{
		DB::purge();
		$this->assertSame([0, 1], $this->claimsOf(static fn () => null));
	}

	/** @return array{int, int} the claims in the prefixed table and in the plain one */
	private function claimsOf(Closure $afterSwitch): array
	{
		DB::setTablePrefix('shop_');
		$this->runSynchronously(static function () use ($afterSwitch): void {
			DB::setTablePrefix('');
			$afterSwitch();
			DB::table('notes')->insert(['body' => 'x']);
		}, [(new Fenced('a'))->fenceWrites()]);
		$count = fn (string $table): int =>
			$this->column("SELECT count(*) FROM $table WHERE CAST(resource AS TEXT) = 'a'")[0];
		return [$count('shop_redislock_fences'), $count('redislock_fences')];
	}
}
