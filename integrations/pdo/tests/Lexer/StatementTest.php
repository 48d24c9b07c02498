<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Lexer;

use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Lexer\Statement;
use RedisLock\Tests\Support\HostileTexts;
use ReflectionClass;
use ReflectionMethod;

/** A write that passes for a read, or for a write to an exempt table, would not be fenced. */
final class StatementTest extends TestCase
{
	#[TestWith(['pgsql', "/* a /* nested */ SELECT */ -- SELECT\n (UPDATE t SET a = 1)", 'Write'])]
	#[TestWith(['pgsql', 'WITH x AS (DELETE FROM t RETURNING a) SELECT * FROM x', 'Write'])]
	#[TestWith(['pgsql', 'WITH x AS (SELECT a FROM t FOR UPDATE) SELECT \'delete\', "update" FROM x', 'Read'])]
	#[TestWith(['pgsql', 'EXPLAIN ANALYZE INSERT INTO t VALUES (1)', 'Write'])]
	#[TestWith(['pgsql', "SELECT '\\'; DELETE FROM t --'", 'Write'])]
	#[TestWith(['pgsql', "SELECT E'\\'; DELETE FROM t', \$a\$; DELETE FROM t\$a\$", 'Read'])]
	#[TestWith(['pgsql', 'DO $$ BEGIN DELETE FROM t; END $$', 'Other'])]
	#[TestWith(['pgsql', 'BEGIN; DELETE FROM t; COMMIT', 'Other'])]
	#[TestWith(['pgsql', 'END', 'Commit'])]
	#[TestWith(['mysql', "SELECT '\\'; DELETE FROM t'", 'Read'])]
	#[TestWith(['mysql', "# SELECT\n/*!50000 REPLACE */ INTO t VALUES (1)", 'Write'])]
	#[TestWith(['mysql', "/*!999999 SELECT */ DELETE FROM t WHERE a = '*/'", 'Write'])]
	#[TestWith(['mysql', "SELECT '/*!1' /* traced */, '; DELETE FROM t'", 'Read'])]
	#[TestWith(['mysql', 'SELECT 1--1; DELETE FROM t', 'Write'])]
	#[TestWith(['mysql', 'SET STATEMENT max_statement_time = 1 FOR UPDATE t SET a = 1', 'Write'])]
	#[TestWith(['mysql', 'START TRANSACTION READ ONLY', 'Begin'])]
	#[TestWith(['sqlite', 'SELECT [a; DELETE] FROM t;', 'Read'])]
	#[TestWith(['sqlite', 'WITH x AS (SELECT 1) REPLACE INTO t SELECT * FROM x', 'Write'])]
	public function testKind(string $driver, string $sql, string $kind): void
	{
		$this->assertSame($kind, (new Statement($sql, $driver))->kind->name);
	}

	#[TestWith(['insert ignore into `jobs` (a) values (?)', 'jobs'])]
	#[TestWith(['delete from `jobs` where id = ?', 'jobs'])]
	#[TestWith(['update `jobs` join accounts on 1 set cents = 0', null])]
	#[TestWith(['delete from jobs, accounts using jobs join accounts', null])]
	#[TestWith(['delete from jobs where 1; delete from accounts', null])]
	#[TestWith(["\n\t/* trace=7 */ -- audit\nINSERT INTO jobs (a) VALUES (1)", 'jobs'])]
	#[TestWith(["# a\n/**\n * b/c\n */ INSERT /*+ hint */ INTO jobs /* d */ VALUES (1)", 'jobs'])]
	#[TestWith(['/* a */ DELETE FROM jobs /* b */;', 'jobs'])]
	#[TestWith(['UPDATE jobs /*!50000 , accounts */ SET cents = 0', null])]
	#[TestWith(['/*!50000 UPDATE accounts SET cents = 0 WHERE 0 = */ delete from jobs', null])]
	#[TestWith(['/* /* */ delete from jobs where 1 */ delete from accounts', null])]
	#[TestWith(["-- a\rdelete from accounts where 1 or\ndelete from jobs", null])]
	public function testTable(string $sql, ?string $table): void
	{
		$this->assertSame($table, (new Statement($sql, 'mysql'))->table);
	}

	#[TestWith(['sqlite', false])]
	#[TestWith(['pgsql', false])]
	#[TestWith(['pgsql', true])]
	#[TestWith(['mysql', false])]
	#[TestWith(['mysql', true])]
	public function testALiteralChangesNothing(string $driver, bool $hasEscapes): void
	{
		$ways = [
			'SELECT a FROM t WHERE a = @ FOR UPDATE',
			'INSERT INTO jobs (a) VALUES (@) RETURNING a',
			'WITH x AS (SELECT @) UPDATE t SET a = @',
			'BEGIN; SELECT @; UPDATE t SET a = @; COMMIT',
			'SET application_name = @',
			'CALL p(@, @)',
			...$driver === 'mysql' ? ["SET STATEMENT sql_mode = '' FOR UPDATE t SET a = @"] : [],
			...$driver === 'mysql' && $hasEscapes ? ["SET sql_mode = 'TRADITIONAL'; UPDATE t SET a = @"] : [],
			...$driver === 'pgsql' ? ['SELECT $text$%$text$'] : [],
		];
		$escapes = $hasEscapes ? ['\\' => '\\\\', "'" => $driver === 'mysql' ? "\\'" : "''"] : ["'" => "''"];
		// ScriptTest has the largest ones, which may be refused.
		$texts = HostileTexts::upTo(100_000) + ['a call of set_config()' => "set_config('search_path', '', true)"];
		foreach ($ways as $way) {
			$judge = static function (string $text) use ($way, $escapes, $driver, $hasEscapes): array {
				$sql = strtr($way, ['@' => "'" . strtr($text, $escapes) . "'", '%' => $text]);
				return self::judge(new Statement($sql, $driver, $hasEscapes));
			};
			$expected = $judge(HostileTexts::HARMLESS);
			foreach ($texts as $title => $text) {
				$this->assertSame($expected, $judge($text), "$title as a literal in $way");
			}
		}
	}

	/** Each search would otherwise start again at the next one, or double the work if comments can be nested. */
	#[TestWith(['sqlite'])]
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testACommentThatIsNeverClosedEndsWithTheText(string $driver): void
	{
		$statement = new Statement('DELETE FROM t ' . str_repeat('/* ; ', 30), $driver);
		$this->assertSame(['delete'], [...$statement->text->statements()]);
	}

	public function testOnSqliteAByteOrderMarkChangesNothing(): void
	{
		$describe = static function (string $sql): array {
			$statement = new Statement($sql, 'sqlite');
			return [$statement->kind, $statement->table, [...$statement->text->statements()]];
		};
		foreach (['@DELETE FROM a', "@-- a\r\nDELETE FROM a;\r\n@DELETE FROM b;@", '@@SELECT 1', '@COMMIT'] as $sql) {
			$this->assertSame($describe(strtr($sql, ['@' => ''])), $describe(strtr($sql, ['@' => "\u{FEFF}"])), $sql);
		}
	}

	/** The parts are all that a statement keeps, so a dump must not add one for each row. */
	#[TestWith(['sqlite', "INSERT INTO t%d VALUES (0x%1\$x, 1.5, NULL, 'returning; %1\$d');"])]
	#[TestWith(['mysql', "-- row %d\n/*!40000 REPLACE */ INTO t VALUES (0x%1\$x, 'it\\'s');"])]
	#[TestWith(['pgsql', "SELECT add(%d, 'x'); update t set view_count_%1\$x = 1;"])]
	public function testTheRowsOfADumpAreEqualStatements(string $driver, string $row): void
	{
		$dump = new Statement(implode("\n", array_map(fn (int $id) => sprintf($row, $id), range(10, 99))), $driver);
		$this->assertSame('Write', $dump->kind->name);
		$this->assertLessThanOrEqual(2, count(array_unique(iterator_to_array($dump->text->statements()))));
	}

	public function testAWriteKeepsTheWordsThatMatter(): void
	{
		$this->assertTrue((new Statement("DELETE FROM t WHERE a = ';' RETURNING a", 'pgsql'))->hasReturning());
		$this->assertTrue((new Statement('INSERT INTO t VALUES (ROW_COUNT())', 'mysql'))->readsDiagnostics());
		$this->assertTrue((new Statement('UPDATE t SET a = @@Warning_Count', 'mysql'))->readsDiagnostics());
	}

	public function testALiteralThatIsTooLargeIsRefusedWithTheRemedy(): void
	{
		$limit = ini_set('pcre.backtrack_limit', '1000');
		$this->expectExceptionMessage('pcre.backtrack_limit');
		try {
			new Statement("INSERT INTO t VALUES ('" . str_repeat('a\\n', 100_000) . "'); COMMIT", 'mysql');
		} finally {
			ini_set('pcre.backtrack_limit', $limit);
		}
	}

	/** @return array<string, mixed> its properties, and the answers of all methods without a parameter */
	private static function judge(Statement $statement): array
	{
		$answers = ['keywords' => [...$statement->text->statements()]] + get_object_vars($statement);
		foreach ((new ReflectionClass($statement))->getMethods(ReflectionMethod::IS_PUBLIC) as $method) {
			if ($method->getNumberOfParameters() === 0) {
				$answers[$method->name] = $method->invoke($statement);
			}
		}
		// A literal may make us ask for the session's settings, which only costs a query.
		unset($answers['text'], $answers['dependsOnSession']);
		$answers['names'] = (array) $answers['names'];
		return $answers;
	}
}
