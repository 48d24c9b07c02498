<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Routines;

use PDO;
use PDOStatement;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Dialect\Dialects;
use RedisLock\Pdo\Dialect\Session;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Sql\Syntax;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Tests\Support\Story;

/** A request knows nothing about its database. It finds out enough to be safe, and asks little. */
final class NewConnectionTest extends TestCase
{
	private const PGCRYPTO = 'CREATE EXTENSION pgcrypto SCHEMA request';

	private const MANY_FUNCTIONS = 'DO $$ BEGIN FOR n IN 1..100 LOOP EXECUTE format('
		. "'CREATE FUNCTION request.f%s() RETURNS INT IMMUTABLE RETURN 1', n); END LOOP; END $$";

	private const BUMP = 'RETURNS INT LANGUAGE plpgsql AS $$ BEGIN UPDATE writes SET value = 1; RETURN 7; END $$';

	private Server $server;

	/** @var list<string> */
	private array $cleanUp = [];

	protected function tearDown(): void
	{
		array_map($this->server->connect()->exec(...), $this->cleanUp);
	}

	public static function hiddenWrites(): iterable
	{
		$bump = 'CREATE FUNCTION request.bump() ' . self::BUMP;
		$view = static fn (string $name): string => "$bump; CREATE VIEW request.$name AS SELECT request.bump()";
		$long = str_repeat('v', 63);
		$ways = [
			'a function' => [$bump, 'SELECT request.bump()'],
			'a view' => [$view('bumps'), 'SELECT * FROM request.bumps'],
			'a view whose name is cut' => [$view($long), "SELECT * FROM request.{$long}a AS {$long}b"],
			'a view with an accent' => [$view('größe'), 'SELECT * FROM request.größe'],
		];
		foreach (['writes', 'record', 'anyelement', 'anynonarray', 'anycompatible'] as $type) {
			$ways["a function of $type"] =
				["CREATE FUNCTION request.bump($type) " . self::BUMP, 'SELECT w.bump FROM writes w WHERE id = 1'];
		}
		$others = ['alone' => 'SELECT 1', 'beside pgcrypto' => self::PGCRYPTO, 'among many' => self::MANY_FUNCTIONS];
		foreach ($others as $where => $other) {
			foreach ($where === 'alone' ? $ways : array_slice($ways, 0, 2) as $way => [$code, $query]) {
				yield "pgsql, $way $where" => ["$other; $code", $query];
			}
		}
	}

	#[DataProvider('hiddenWrites')]
	public function testAStaleWriteIsRejectedWithTheFirstLookup(string $code, string $query): void
	{
		$this->prepare($code);
		foreach ([4 => 'run', 5 => 'transaction'] as $fence => $method) {
			$stale = new Job($this->recorder(), $fence);
			// This claims without a lookup. A late claim would reject any statement.
			$stale->run('SELECT 1');
			(new FenceGuard($this->server->connect()))->claim('a', $fence + 1);
			$this->assertSame('rejected', Story::resultOf(static fn () => $stale->$method($query)));
		}
		$this->assertSame(0, $this->written());
		$this->assertSame(7, (new Job($this->recorder(), 6))->run($query));
		$this->assertSame(2, $this->written());
	}

	#[TestWith(['SELECT 1', 1], 'pgsql, no function')]
	#[TestWith(['CREATE FUNCTION request.t() RETURNS TRIGGER LANGUAGE plpgsql AS $$ BEGIN END $$', 1], 'pgsql')]
	#[TestWith([self::PGCRYPTO, 3], 'pgsql, pgcrypto')]
	#[TestWith([self::MANY_FUNCTIONS, 3], 'pgsql, many functions')]
	#[TestWith(['CREATE FUNCTION request.value(INT) ' . self::BUMP, 3], 'pgsql, a function of a number')]
	#[TestWith(['CREATE FUNCTION request.value() ' . self::BUMP, 3], 'pgsql, a function of nothing')]
	public function testTwoReadsOfTablesNeedFewLookups(string $code, int $lookups): void
	{
		$this->prepare("$code; CREATE TABLE request.tables AS SELECT 3 AS id");
		$pdo = $this->recorder();
		$result = (new Job($pdo, 5))->run('SELECT w.value FROM writes w', 'SELECT id FROM tables');
		$this->assertSame(3, $result);
		// Each new connection needs one more query. The job's own are not recorded.
		$this->assertCount($lookups + 1, $pdo->sent);
	}

	#[TestWith(['SET ROLE request'], 'pgsql, a role')]
	#[TestWith(['SET SESSION AUTHORIZATION request'], 'pgsql, a user')]
	#[TestWith(['UPDATE writes SET value = 0; SET LOCAL ROLE request'], 'pgsql, a role in a script')]
	#[TestWith(["UPDATE writes SET value = length(set_config('role', 'request', true))"], 'pgsql, a role in a write')]
	public function testAJobCanReadAfterItHasLostTheRightToTheCatalogue(string $switch): void
	{
		$this->prepare('CREATE ROLE request; GRANT ALL ON writes, redislock_fences TO request; '
			. 'REVOKE SELECT ON pg_proc FROM PUBLIC');
		$this->cleanUp[] = 'GRANT SELECT ON pg_proc TO PUBLIC; DROP OWNED BY request; DROP ROLE request';
		$job = new Job($this->recorder([PDO::ATTR_EMULATE_PREPARES => true]), 5);
		$this->assertSame(1, $job->transaction($switch, 'SELECT id FROM writes ORDER BY id'));
	}

	#[TestWith([], 'pgsql')]
	public function testTheRoleMayChangeAfterAJobThatHasOnlyWritten(): void
	{
		$this->prepare('CREATE FUNCTION request.bump() ' . self::BUMP . '; CREATE VIEW request.bumps AS SELECT '
			. 'request.bump(); CREATE ROLE request; GRANT ALL ON writes, redislock_fences TO request; '
			. 'REVOKE SELECT ON pg_proc FROM PUBLIC');
		$this->cleanUp[] = 'GRANT SELECT ON pg_proc TO PUBLIC; DROP OWNED BY request; DROP ROLE request';
		$afterWrite = function (string $role, string $nextRole): Job {
			$job = new Job($this->recorder(), 5);
			$job->pdo->exec("SET ROLE $role");
			$job->run('UPDATE writes SET value = 0');
			$job->pdo->exec("SET ROLE $nextRole");
			return $job;
		};
		$this->assertSame(1, $afterWrite('NONE', 'request')->run('SELECT id FROM writes ORDER BY id'));
		$stale = $afterWrite('request', 'NONE');
		(new FenceGuard($this->server->connect()))->claim('a', 6);
		$this->assertSame('rejected', Story::resultOf(static fn () => $stale->run('SELECT * FROM bumps')));
		$this->assertSame(0, $this->written());
	}

	#[TestWith([], 'pgsql')]
	public function testBuiltInFunctionsNeedNoSearchForCodeButANewOneIsStillFound(): void
	{
		$this->prepare('CREATE SEQUENCE request.numbers');
		$pdo = $this->recorder();
		$job = new Job($pdo, 5);
		$this->assertSame(2, $job->run('SELECT count(*) FROM writes WHERE EXISTS (SELECT max(id) FROM writes)'));
		$this->assertSame([], preg_grep('/prosrc/', $pdo->sent));
		$other = new Job($this->recorder(), 5);
		$other->run('SELECT id FROM writes');
		$this->server->connect()->exec('CREATE FUNCTION request.bump() ' . self::BUMP);
		(new FenceGuard($this->server->connect()))->claim('a', 6);
		$this->assertSame('rejected', Story::resultOf(static fn () => $job->run('SELECT abs(bump()) FROM writes')));
		$this->assertSame('rejected', Story::resultOf(static fn () => $other->run("SELECT setval('numbers', 9)")));
		$this->assertSame(0, $this->written());
	}

	#[TestWith([], 'pgsql')]
	public function testTheNextJobReadsTheCodeOfAFunctionInOneRoundTrip(): void
	{
		$this->prepare('CREATE FUNCTION request.one() RETURNS INT IMMUTABLE RETURN 1');
		$pdo = $this->recorder();
		$job = new Job($pdo, 5);
		$job->run('SELECT one() FROM writes');
		$pdo->sent = [];
		$this->assertSame(1, $job->run('SELECT one() FROM writes'));
		$this->assertCount(1, preg_grep('/pg_catalog\./', $pdo->sent));
	}

	#[TestWith([true, false], 'mysql')]
	#[TestWith([false, false], 'mysql, without multi-statements')]
	#[TestWith([true, true], 'mysql, built without Galera')]
	#[TestWith([false, true], 'mysql, without both')]
	public function testTheSettingsOfASessionAreReadWithoutListingThemAll(bool $canBatch, bool $lacksGalera): void
	{
		$this->server = Server::fresh('mysql');
		$pdo = $this->recorder([
			Server::mySqlAttribute('MULTI_STATEMENTS') => $canBatch,
			PDO::ATTR_ERRMODE => PDO::ERRMODE_WARNING,
		]);
		$pdo->renamed = $lacksGalera ? ['wsrep_on' => 'no_such_variable'] : [];
		$this->assertTrue(self::session($pdo)->hadAutocommit);
		$pdo->exec("SET NAMES gbk, sql_mode = 'ANSI_QUOTES', autocommit = 0, sql_select_limit = 0");
		$version = (string) $pdo->query('SELECT VERSION() LIMIT 1')->fetchColumn();
		$syntax = Syntax::ofMySql(['gbk', 'ANSI_QUOTES', $version]);
		$this->assertEquals(new Session($canBatch, false, false, $syntax), self::session($pdo));
		$this->assertEquals($syntax, Syntax::askMySql($pdo));
		$this->assertFalse($pdo->inTransaction());
		$this->assertSame([], preg_grep('/^SHOW/', $pdo->sent));
	}

	public static function plugins(): iterable
	{
		yield 'mysql, no plugin' => [[], false];
		if (getenv('TEST_MYSQL')) {
			$install = "INSTALL PLUGIN group_replication SONAME 'group_replication.so'";
			$name = "SET GLOBAL group_replication_group_name = 'aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa'";
			yield 'mysql, an unused plugin' => [[$install], false];
			yield 'mysql, a group' => [[$install, $name], true];
		}
	}

	#[DataProvider('plugins')]
	public function testOnlyAServerWithAGroupIsACluster(array $setUp, bool $isCluster): void
	{
		$this->server = Server::fresh('mysql');
		$this->cleanUp = $setUp === [] ? [] : ['UNINSTALL PLUGIN group_replication'];
		array_map($this->server->connect()->exec(...), $setUp);
		$session = self::session($this->server->connect());
		$this->assertSame([$isCluster, !$isCluster], [$session->isCluster, $session->canBatch]);
	}

	private static function session(PDO $pdo): Session
	{
		return Dialects::of($pdo, FenceGuard::DEFAULT_TABLE)->session($pdo);
	}

	private function prepare(string $code): void
	{
		$this->server = Server::fresh('pgsql');
		$this->cleanUp = ['DROP SCHEMA IF EXISTS request CASCADE'];
		$this->server->connect()->exec("CREATE SCHEMA request; $code");
	}

	private function written(): int
	{
		return (int) $this->server->connect()->query('SELECT SUM(value) FROM writes')->fetchColumn();
	}

	private function recorder(array $attributes = []): PDO
	{
		$pdo = new class ($this->server->dsn, null, null, $attributes) extends PDO {
			public array $sent = [];

			public array $renamed = [];

			public function prepare(string $query, array $options = []): PDOStatement|false
			{
				$this->sent[] = $query;
				return parent::prepare(strtr($query, $this->renamed), $options);
			}
		};
		if ($this->server->driver === 'pgsql') {
			$pdo->exec('SET search_path = public, request');
		}
		return $pdo;
	}
}
