<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests;

use PDO;
use PDOStatement;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Sql\Statement;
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
		$pdo = new class ($this->server->dsn) extends PDO {
			public array $sent = [];

			public function prepare(string $query, array $options = []): PDOStatement|false
			{
				return parent::prepare($this->sent[] = $query, $options);
			}
		};
		(new Job($pdo, 1))->run(self::QUERY);
		$lookups = preg_grep('/twice/', $pdo->sent);
		$this->assertNotEmpty($lookups);
		$limit = (int) $this->admin->query('SHOW jit_above_cost')->fetchColumn();
		foreach ($lookups as $sql) {
			$plan = json_decode($this->admin->query("EXPLAIN (FORMAT JSON) $sql")->fetchColumn(), true);
			$this->assertLessThan($limit / 5, $plan[0]['Plan']['Total Cost']);
		}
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
