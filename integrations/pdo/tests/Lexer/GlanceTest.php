<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Lexer;

use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Lexer\Glance;
use RedisLock\Pdo\Lexer\Statement;

final class GlanceTest extends TestCase
{
	#[TestWith(['mysql', 'USE`tenant`'])]
	#[TestWith(['mysql', '/* a */ use tenant'])]
	#[TestWith(['mysql', '/*!50000USE tenant */'])]
	#[TestWith(['pgsql', 'RESET ALL'])]
	#[TestWith(['pgsql', "SET LOCAL SCHEMA 'tenant'"])]
	#[TestWith(['pgsql', 'UPDATE users SET n = 1; SET Search_Path = tenant'])]
	#[TestWith(['pgsql', "SELECT set_config('search_path', ?, false)"])]
	public function testItMissesNoChangeOfTheSchema(string $driver, string $sql): void
	{
		$this->assertTrue((new Statement($sql, $driver))->changesSchema());
		$this->assertTrue(Glance::mayChangeSchema($sql));
	}

	#[TestWith(['update "users" set "paused" = ?'])]
	#[TestWith(['select "cause", "preset" from "resets"'])]
	public function testAnOrdinaryStatementChangesNoSchema(string $sql): void
	{
		$this->assertFalse(Glance::mayChangeSchema($sql));
	}
}
