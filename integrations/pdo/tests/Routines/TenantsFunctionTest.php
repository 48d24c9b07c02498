<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Routines;

use PDO;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;

/** Many of PostgreSQL's schemas have fee(). The job's own only reads, and that of the schema "Shop B" writes. */
final class TenantsFunctionTest extends TestCase
{
	private const WRITES = "LANGUAGE sql AS 'UPDATE public.writes SET value = 1 RETURNING 7'";

	private PDO $admin;

	private Job $job;

	protected function setUp(): void
	{
		$server = Server::fresh('pgsql');
		$this->admin = $server->connect();
		foreach (['"Shop B"', ...self::schemas()] as $schema) {
			$body = $schema === '"Shop B"' ? self::WRITES : "LANGUAGE sql AS 'SELECT 1'";
			$this->admin->exec("CREATE SCHEMA $schema; CREATE FUNCTION $schema.fee() RETURNS INT $body;
				CREATE VIEW $schema.fees AS SELECT $schema.fee();
				CREATE FUNCTION $schema.total() RETURNS INT LANGUAGE plpgsql AS 'BEGIN RETURN fee(); END'");
		}
		$this->admin->exec('CREATE ROLE "Shop B" SUPERUSER');
		$this->job = new Job($server->connect([PDO::ATTR_EMULATE_PREPARES => true]), 1);
		$this->job->pdo->exec('SET search_path = "$user", shop1, public');
		$this->job->run('SELECT 1');
		(new Job($this->admin, 2))->run('SELECT 1');
	}

	protected function tearDown(): void
	{
		$this->admin->exec('DROP SCHEMA "Shop B", ' . implode(', ', self::schemas()) . ' CASCADE; DROP ROLE "Shop B"');
	}

	/** @return iterable<string, array{string, 1?: string}> */
	public static function ways(): iterable
	{
		$create = static fn (string $body, string $trait = ''): string =>
			"CREATE FUNCTION shop1.f() RETURNS INT LANGUAGE plpgsql $trait
				AS \$\$ DECLARE n INT; BEGIN $body; END \$\$";
		$switch = "set_config('search' || '_path', '\"Shop B\", public', true)";
		yield 'its schema' => ['SELECT fee() + "Shop B" . fee()'];
		yield 'its view' => ['SELECT * FROM fees a, "Shop B".fees b'];
		yield 'a view of the job' => ['SELECT * FROM v', 'CREATE VIEW shop1.v AS SELECT * FROM "Shop B".fees'];
		yield 'a body' => ['SELECT fee() + f()', $create('RETURN "Shop B".fee()')];
		yield 'standard SQL' => ['SELECT f()', 'CREATE FUNCTION shop1.f() RETURNS INT RETURN "Shop B".fee()'];
		yield 'a default' => [
			'SELECT f()', "CREATE FUNCTION shop1.f(a INT = \"Shop B\".fee()) RETURNS INT LANGUAGE sql AS 'SELECT 1'",
		];
		yield "a function's own search path" => [
			'SELECT shop2.total() + f()', $create('RETURN shop2.total()', 'SET search_path = pg_temp, "Shop B"'),
		];
		yield "a function's role" => ['SELECT f()', $create('RETURN fee()', 'SET role = "Shop B"')];
		yield "a function's owner" => [
			'SELECT f()', $create('RETURN fee()', 'SECURITY DEFINER') . '; ALTER FUNCTION shop1.f OWNER TO "Shop B"',
		];
		yield 'a switch in the query' => ["SELECT $switch, total()"];
		yield 'a switch in a script' => ['SET LOCAL ROLE "Shop B"; SELECT fee()'];
		yield 'a switch in a body' => ['SELECT f()', $create("PERFORM $switch; RETURN fee()")];
		yield 'a text that a stable function builds' => [
			'SELECT f()', $create("EXECUTE format('SELECT %I.fee()', 'Shop B') INTO n; RETURN n", 'STABLE'),
		];
	}

	#[DataProvider('ways')]
	public function testAStaleJobCannotWriteThrough(string $query, string $definition = 'SELECT 1'): void
	{
		$this->admin->exec($definition);
		$this->assertRejected(fn () => $this->job->run($query));
	}

	#[TestWith([1])]
	#[TestWith([10])]
	public function testTheSearchPathMayChangeUnnoticed(int $callsBefore): void
	{
		$send = fn () => $this->job->fenced->statement('SELECT fee()', fn () => $this->job->pdo->query('SELECT fee()'));
		$this->assertRejected(fn () => $this->job->underFence(function () use ($send, $callsBefore): void {
			$send();
			for ($call = 1; $call < $callsBefore; $call++) {
				try {
					$send();
				} catch (StaleFenceException) {
					// By now, any tenant's function that writes makes the call count as a write.
				}
			}
			$this->job->pdo->exec('SET search_path = "Shop B", public');
			$send();
		}));
	}

	public function testAReadStaysAReadUntilItsFunctionIsReplaced(): void
	{
		$this->assertSame(2, $this->job->run('SELECT total() + fee FROM fees'));
		$this->admin->exec('CREATE OR REPLACE FUNCTION shop1.fee() RETURNS INT ' . self::WRITES);
		$this->assertRejected(fn () => $this->job->run('SELECT total() + fee FROM fees'));
	}

	private function assertRejected(callable $work): void
	{
		try {
			$work();
			$this->fail('The stale job was not rejected');
		} catch (StaleFenceException) {
			$this->assertSame(0, $this->admin->query('SELECT MAX(value) FROM writes')->fetchColumn());
		}
	}

	/** @return list<string> */
	private static function schemas(): array
	{
		return array_map(static fn (int $number): string => "shop$number", range(1, 22));
	}
}
