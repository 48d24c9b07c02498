<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Routines;

use PDO;
use PDOStatement;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Lexer\Statement;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;

/** A fenced query does not pay for the tables, views and functions that it does not name. */
final class GrownDatabaseTest extends TestCase
{
	private const QUERY = 'SELECT MAX(grown.twice(value)) FROM writes';

	private ?Server $server = null;

	private PDO $admin;

	protected function tearDown(): void
	{
		if ($this->server?->driver === 'mysql') {
			$this->admin->exec('DROP DATABASE grown');
		} elseif ($this->server !== null) {
			$schemas = $this->admin->query("SELECT nspname FROM pg_namespace WHERE nspname LIKE 'grown%'");
			$this->admin->exec('DROP SCHEMA ' . implode(', ', $schemas->fetchAll(PDO::FETCH_COLUMN)) . ' CASCADE');
		}
	}

	public function testMariaDbReadsOnlyTheTablesAndRoutinesThatAQueryNames(): void
	{
		$this->prepare('mysql');
		$this->admin->exec('CREATE TABLE grown.writes AS SELECT * FROM writes');
		$this->admin->exec('CREATE TABLE grown.redislock_fences LIKE redislock_fences');
		$costs = [];
		foreach ([range(1, 4), range(5, 40)] as $numbers) {
			foreach ($numbers as $number) {
				$this->admin->exec("CREATE VIEW grown.v$number AS SELECT 1");
				$this->admin->exec("CREATE FUNCTION grown.f$number() RETURNS INT DETERMINISTIC RETURN 1");
			}
			$pdo = $this->server->connect();
			$pdo->exec('USE grown');
			(new Job($pdo, 1))->run(self::QUERY);
			$counters = ['Opened_views', 'Handler_read_next', 'Handler_read_rnd_next'];
			$before = self::counted($pdo, ...$counters);
			(new Job($pdo, 1))->run(self::QUERY);
			$costs[] = self::counted($pdo, ...$counters) - $before;
		}
		$this->assertLessThanOrEqual($costs[0] + 5, $costs[1]);
	}

	public function testPostgreSqlReadsOnlyTheViewsAndFunctionsThatAQueryNames(): void
	{
		$this->prepare('pgsql');
		$costs = [];
		foreach ([[1, 110], [111, 1100]] as [$first, $last]) {
			$this->repeat($first, $last, 'CREATE VIEW grown.v%1$s AS SELECT 1; '
				. 'CREATE FUNCTION grown.f%1$s() RETURNS INT LANGUAGE sql AS $f$ SELECT 1 $f$');
			$pdo = $this->server->connect();
			(new Job($pdo, 1))->run(self::QUERY);
			$pdo->beginTransaction();
			$rows = static fn (): int => (int) $pdo->query(
				'SELECT SUM(seq_tup_read + idx_tup_fetch) FROM pg_stat_xact_sys_tables '
					. "WHERE relname IN ('pg_class', 'pg_proc')",
			)->fetchColumn();
			$rows();
			$before = $rows();
			(new Job($pdo, 1))->run(self::QUERY);
			$costs[] = $rows() - $before;
			$pdo->rollBack();
		}
		$this->assertLessThanOrEqual($costs[0] + 50, $costs[1]);
	}

	public function testPostgreSqlDoesNotCompileTheLookupOfNamesThatEveryTenantHas(): void
	{
		$this->prepare('pgsql');
		$this->repeat(1, 600, 'CREATE SCHEMA grown%1$s; CREATE VIEW grown%1$s.writes AS SELECT 1; '
			. 'CREATE FUNCTION grown%1$s.twice() RETURNS INT LANGUAGE sql AS $f$ SELECT 1 $f$');
		$pdo = $this->recorder();
		(new Job($pdo, 1))->run(self::QUERY);
		$lookups = preg_grep('/twice/', $pdo->sent);
		$this->assertNotEmpty($lookups);
		$limit = (int) $this->admin->query('SHOW jit_above_cost')->fetchColumn();
		foreach ($lookups as $sql) {
			$plan = json_decode($this->admin->query("EXPLAIN (FORMAT JSON) $sql")->fetchColumn(), true);
			$this->assertLessThan($limit / 5, $plan[0]['Plan']['Total Cost']);
		}
	}

	#[TestWith(['SELECT fee(1)'])]
	#[TestWith(['SELECT grown7.fee(1)'])]
	#[TestWith(['SELECT * FROM fees'])]
	#[TestWith(['SELECT * FROM report'])]
	#[TestWith(['SELECT with_path()'])]
	#[TestWith(['SELECT fee(1)', 30])]
	public function testAWarmJobOnPostgreSqlDoesNotReadTheCodeOfOtherTenants(string $query, int $times = 1): void
	{
		$this->prepare('pgsql');
		$costs = [];
		foreach ([[1, 25], [26, 250]] as [$first, $last]) {
			$this->repeat($first, $last, 'CREATE SCHEMA grown%1$s; '
				. 'CREATE FUNCTION grown%1$s.fee(a INT) RETURNS INT LANGUAGE sql AS $f$ SELECT a + %1$s $f$; '
				. 'CREATE FUNCTION grown%1$s.with_path() RETURNS INT SECURITY DEFINER SET search_path = grown%1$s '
				. 'LANGUAGE sql AS $f$ SELECT fee(%1$s) $f$; '
				. 'CREATE VIEW grown%1$s.fees AS SELECT grown%1$s.fee(1); CREATE VIEW grown%1$s.report AS SELECT 1');
			$pdo = $this->server->connect();
			$pdo->exec('SET search_path = grown1, public');
			$job = new Job($pdo, 1);
			$job->run(...array_fill(0, $times, $query));
			$pdo->beginTransaction();
			$rows = static fn (): int => (int) $pdo->query(
				'SELECT SUM(seq_tup_read + idx_tup_fetch) FROM pg_stat_xact_sys_tables '
					. "WHERE relname IN ('pg_class', 'pg_proc', 'pg_rewrite')",
			)->fetchColumn();
			$rows();
			$before = $rows();
			$job->run(...array_fill(0, $times, $query));
			$costs[] = $rows() - $before;
			$pdo->rollBack();
		}
		$this->assertLessThanOrEqual($costs[0] + 50, $costs[1]);
	}

	#[TestWith(['pgsql', 'SELECT (SELECT SUM("t%d"."value") FROM writes "t%1$d" WHERE ("t%1$d".id = 1)) FROM writes'])]
	#[TestWith(['mysql', 'SELECT (SELECT SUM(`t%d`.`value`) FROM writes `t%1$d` WHERE (`t%1$d`.id = 1)) FROM writes'])]
	#[TestWith(['mysql', 'SELECT 1 FROM writes WHERE EXISTS (SELECT 1, t%d.* FROM writes t%1$d)'])]
	#[TestWith(['mysql', 'SELECT 1 FROM writes WHERE \'a\' IN ("a%d", "b%1$d")'])]
	#[TestWith(['pgsql', 'SELECT twice(%d)'])]
	public function testRepeatingAQueryWithNewAliasesOrValuesNeedsNoLookup(string $driver, string $query): void
	{
		$this->prepare($driver);
		$pdo = $this->recorder();
		if ($driver === 'pgsql') {
			$this->repeat(1, 25, 'CREATE SCHEMA grown%1$s; '
				. 'CREATE FUNCTION grown%1$s.twice(a INT) RETURNS INT LANGUAGE sql AS $f$ SELECT %1$s $f$');
			$pdo->exec('SET search_path = grown, public');
		}
		$counts = [];
		foreach ([10, 40] as $times) {
			$pdo->sent = [];
			(new Job($pdo, 1))->run(...array_map(static fn (int $n): string => sprintf($query, $n), range(1, $times)));
			$counts[] = count(preg_grep('/pg_catalog.pg_|information_schema/', $pdo->sent));
		}
		$this->assertGreaterThan(0, $counts[0]);
		$this->assertSame($counts[0], $counts[1]);
	}

	/** @return iterable<string, array{string}> */
	public static function unusualNames(): iterable
	{
		$calls = array_map(static fn (int $n): string => "f$n()", range(1, 60));
		$tables = array_map(static fn (int $n): string => "(SELECT 1 AS c$n) a$n ORDER BY (c$n)", range(1, 60));
		yield 'an ordinary name' => ['SELECT value FROM writes'];
		yield 'many functions' => ['SELECT ' . implode(' + ', $calls)];
		yield 'many names' => ['SELECT (SELECT 1 FROM ' . implode(') + (SELECT 1 FROM ', $tables) . ')'];
		foreach (['größe', '价格', "it's", 'a\\b', 'a/b?'] as $name) {
			yield $name => ["SELECT 1 AS `$name` FROM writes ORDER BY 1, `$name`"];
		}
		yield 'a function with an accent' => ['SELECT é()'];
	}

	#[DataProvider('unusualNames')]
	public function testNoNameAndNoTransactionMakesMySqlListItsObjects(string $query): void
	{
		$this->prepare('mysql');
		$this->admin->exec('USE grown; CREATE TABLE writes AS SELECT 1 AS value');
		Schema::create($this->admin);
		$create = fn (string $name) => $this->admin->exec("CREATE FUNCTION $name() RETURNS INT DETERMINISTIC RETURN 1");
		preg_match_all('/(f\d+|é)(?=\(\))/', $query, $called);
		array_map($create, $called[0]);
		$costs = [];
		foreach ([range(1, 4), range(5, 40)] as $numbers) {
			foreach ($numbers as $number) {
				$this->admin->exec("CREATE VIEW v$number AS SELECT 1");
				$create("other$number");
			}
			$cost = 0;
			foreach (['run', 'transaction'] as $method) {
				$pdo = $this->server->connect();
				$pdo->exec('USE grown');
				(new Job($pdo, 1))->$method($query);
				$counters = ['Opened_views', 'Handler_read_next', 'Handler_read_rnd_next', 'Handler_read_key'];
				$before = self::counted($pdo, ...$counters);
				(new Job($pdo, 1))->$method($query);
				$cost += self::counted($pdo, ...$counters) - $before;
			}
			$costs[] = $cost;
		}
		$this->assertLessThanOrEqual($costs[0] + 5, $costs[1]);
	}

	public function testMySqlPreparesNoneOfOurQueries(): void
	{
		$this->prepare('mysql');
		$pdo = $this->server->connect([PDO::ATTR_EMULATE_PREPARES => false]);
		$before = self::counted($pdo, 'Com_stmt_prepare');
		(new Job($pdo, 1))->run(self::QUERY);
		// These are the job's query and the second count.
		$this->assertSame(2, self::counted($pdo, 'Com_stmt_prepare') - $before);
		$this->assertFalse((bool) $pdo->getAttribute(PDO::ATTR_EMULATE_PREPARES));
	}

	#[TestWith(['pgsql', 'select * from "a" where "a"."b" in (%s) and c in (?, ?) limit %d offset %2$d'])]
	#[TestWith(['mysql', 'select * from `a` where json_extract(`b`, \'$."c"\') IN (%s) /* it\'s %% traced */'])]
	#[TestWith(['sqlite', 'update "a" set b = 1 where id in (%s)'])]
	public function testQueriesThatOnlyDifferInTheirIdsAreParsedOnce(string $driver, string $query): void
	{
		$parse = static fn (array $ids): Statement =>
			Statement::watched(sprintf($query, implode(', ', $ids), count($ids)), $driver, hasEscapes: false);
		$this->assertSame($parse([1, 2]), $parse(range(100, 5000)));
	}

	public function testAListStaysInANameAndInAScript(): void
	{
		$this->assertSame('a in (1)', Statement::watched('update "a in (1)" set b = 1', 'pgsql', false)->table);
		$script = 'BEGIN; DELETE FROM a WHERE b in (1, 2); COMMIT';
		$this->assertSame($script, Statement::watched($script, 'pgsql', false)->text->sql);
	}

	private function prepare(string $driver): void
	{
		$this->server = Server::fresh($driver);
		$this->admin = $this->server->connect();
		$this->admin->exec('CREATE SCHEMA grown');
		$body = $driver === 'mysql' ? 'DETERMINISTIC RETURN 2 * a' : "LANGUAGE sql AS 'SELECT 2 * a'";
		$this->admin->exec("CREATE FUNCTION grown.twice(a INT) RETURNS INT $body");
	}

	private function recorder(): PDO
	{
		return new class ($this->server->dsn) extends PDO {
			public array $sent = [];

			public function prepare(string $query, array $options = []): PDOStatement|false
			{
				return parent::prepare($this->sent[] = $query, $options);
			}
		};
	}

	private function repeat(int $first, int $last, string $sql): void
	{
		$this->admin->exec("DO \$\$ BEGIN FOR n IN $first..$last LOOP EXECUTE format('$sql', n); END LOOP; END \$\$");
		$this->admin->exec('ANALYZE pg_class, pg_proc, pg_rewrite');
	}

	private static function counted(PDO $pdo, string ...$names): int
	{
		$status = $pdo->query("SHOW SESSION STATUS WHERE Variable_name IN ('" . implode("', '", $names) . "')");
		return (int) array_sum($status->fetchAll(PDO::FETCH_KEY_PAIR));
	}
}
