<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Lexer;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Tests\Support\Witness;

/** However a text is spelled, we must take it for a read exactly if the real server only reads. */
final class SpellingTest extends TestCase
{
	private const WRITE = 'UPDATE writes SET value = 1';

	/** The last bytes of a script, one of which ends any literal that we have wrongly begun. */
	private const TAIL = " -- '\"`] */ \$\$ \$a\$";

	public static function sessions(): iterable
	{
		yield 'sqlite' => ['sqlite', 'SELECT 1'];
		yield 'pgsql' => ['pgsql', 'SELECT 1'];
		yield 'pgsql with escapes' => ['pgsql', 'SET standard_conforming_strings = off'];
		foreach (['SJIS', 'GBK', 'BIG5'] as $encoding) {
			yield "pgsql in $encoding" => ['pgsql', "SET client_encoding = $encoding; SET backslash_quote = on"];
		}
		foreach (['utf8mb4', 'sjis', 'cp932', 'gbk', 'big5', 'latin1'] as $charset) {
			yield "mysql in $charset" => ['mysql', "SET NAMES $charset, sql_mode = ''"];
		}
		foreach (['ANSI_QUOTES', 'NO_BACKSLASH_ESCAPES', ...getenv('TEST_MYSQL') ? [] : ['MSSQL']] as $mode) {
			yield "mysql with $mode" => ['mysql', "SET NAMES utf8mb4, sql_mode = '$mode'"];
		}
	}

	#[DataProvider('sessions')]
	public function testTheServerAgrees(string $driver, string $setUp): void
	{
		$witness = new Witness(Server::fresh($driver), $setUp);
		$outcomes = [];
		$wrong = [];
		try {
			foreach (self::texts($driver) as $sql => $isClear) {
				$isRead = $witness->takesForRead($sql);
				$outcomes[] = $outcome = $witness->run($sql);
				if ($isRead ? $outcome === 'writes' : $outcome === 'reads' && $isClear) {
					$wrong[] = "$outcome: " . addcslashes($sql, "\0..\37\177..\377");
				}
			}
		} finally {
			$witness->close();
		}
		$this->assertSame([], $wrong);
		$this->assertEqualsCanonicalizing(['fails', 'reads', 'writes'], array_unique($outcomes));
	}

	/** @return iterable<string, bool> each text, and whether it must count as a read if it does not write */
	private static function texts(string $driver): iterable
	{
		foreach (self::values($driver) as $value) {
			yield "SELECT $value" => true;
			yield "SELECT $value; " . self::WRITE . self::TAIL => false;
			yield "WITH x AS (SELECT $value) " . self::WRITE . self::TAIL => false;
			yield "SELECT $value, bump()" . self::TAIL => false;
		}
		foreach (self::gaps($driver) as $gap) {
			yield "{$gap}SELECT{$gap}1" => true;
			yield "SELECT 1$gap;$gap" . self::WRITE . self::TAIL => false;
			yield "WITH x AS (SELECT 1)$gap" . self::WRITE . self::TAIL => false;
			yield "SET{$gap}STATEMENT max_statement_time = 5 FOR$gap" . self::WRITE => false;
			yield "SELECT{$gap}bump$gap()" => false;
		}
		foreach (self::statements($driver) as $sql) {
			yield strtr($sql, ['WRITE' => self::WRITE]) => !str_contains($sql, ';');
		}
	}

	private static function values(string $driver): array
	{
		$values = ['1 AS "a\\"', '1 AS "a""; b"', "1 AS \"'\"", '1 AS é', "1 AS [a']", "1 AS `a'`", '1 AS a$a$'];
		// The second byte of these is a backslash or a backtick in Shift JIS, GBK or Big5.
		$characters = ["\x95\x5c", "\x83\x60", "\xb3\x5c", "\xa4\x60", '日\\'];
		foreach ([...$characters, '\\', "\\'", "\\\\", "''; DELETE", '--', '/*', '"', "\\\x95\x5c"] as $text) {
			$values = [...$values, "'$text'", ...$driver === 'pgsql' ? ["E'$text'", "\$a\$$text\$a\$"] : []];
		}
		foreach ($characters as $character) {
			$values = [...$values, "1 AS $character", "1 AS `$character`"];
		}
		return [...$values, ...match ($driver) {
			'pgsql' => [
				"E'a' -- it's\n'b\\''", "E'a'\r'b\\''", "E'a'\n-- b\n\n'\\''", "U&'\\0027'", "N'\\'", '1 AS U&"a"',
				"\$é\$'\$é\$", "name'\\'", "1 AS \x83\x60\$a\$", "\$\x95\x5c\$'\$\x95\x5c\$",
			],
			'mysql' => ["_binary'\\''", '@`a\'`', '\N', "1--1", "1 /*!50000 + '*/' */", "1 AS [a]]']"],
			'sqlite' => ["\$a(')", ":a(\")", "@a::b(/*)", "#a(--)"],
		}];
	}

	private static function gaps(string $driver): array
	{
		$gaps = [
			"\r", "\f", "\v", "\xa0", "\xef\xbb\xbf", "/*'*/", "/*/'*/", "/*/*'*/", "/*/*'*/'*/", "--'\n", "-- '\r",
			"-- \r'\n", "--\x01'\n", "--\x7f'\n", "#'\n", "-- \x95\x5c\n",
		];
		return $driver !== 'mysql' ? $gaps : [
			...$gaps, '/*!*/', "/*!99999 '*/", "/*!999999 /*'*/ '*/", "/*M!999999 '*/", "/*+ '*/", '/*!50000*/',
		];
	}

	private static function statements(string $driver): array
	{
		$search = 'WITH RECURSIVE r(a) AS (SELECT 1 UNION SELECT a FROM r WHERE FALSE) SEARCH DEPTH FIRST BY a SET';
		return match ($driver) {
			'pgsql' => [
				"$search key WRITE", "$search a\$for WRITE", "$search éfor WRITE", '((SELECT bump()))',
				'VALUES (bump())',
				'WITH x AS (SELECT 1 FROM writes FOR NO KEY UPDATE) TABLE x', 'WITH x AS (WRITE RETURNING 1) TABLE x',
				'EXPLAIN ("analyze") WRITE', 'EXPLAIN ANALYZE SELECT bump()', 'SELECT U&"b\0075mp"()',
				'SELECT U&"b!0075mp" UESCAPE \'!\' ()', 'SELECT public . "bump"()', 'SELECT \'bump()\' AS "bump()"',
				'DECLARE c CURSOR FOR SELECT bump(); FETCH c', 'SELECT 1 AS bump',
				'PREPARE p AS WRITE; EXPLAIN ("analyze") EXECUTE p; DEALLOCATE p',
			],
			'mysql' => [
				'/*!99999 SELECT */ /*!50000 WRITE */', '/*!80000 SELECT 1; */ /*M! WRITE */',
				'/*M!999999 SELECT */ WRITE',
				'SELECT 1 /*!99999 ; WRITE */', 'SELECT 1 /*!100100 , bump() */', 'SELECT 1 /*!80000 , bump() */',
				'SELECT /*!50000 2 */* 3; WRITE -- */', 'SELECT 1.0AND`bump`()', 'SET @a = redislock.BUMP()',
				'SET STATEMENT max_statement_time = 5 FOR SELECT 1 FROM writes FOR UPDATE',
				'SET STATEMENT max_statement_time = 5.0FOR WRITE',
				'SET STATEMENT max_statement_time = (5)FOR(SELECT 1)',
				'SET STATEMENT max_statement_time = LENGTH(SUBSTRING(1 FROM 1 FOR 1)) FOR WRITE',
				'SET STATEMENT max_statement_time = 5 FOR SELECT bump()', 'ANALYZE SELECT 1', 'ANALYZE SELECT bump()',
				"SET NAMES sjis; SELECT '\x95\x5c'; WRITE -- '", "SET NAMES utf8mb4; SELECT '\x95\x5c''; WRITE -- '",
				"SET `sql_mode` = 'NO_BACKSLASH_ESCAPES'; SELECT '\\'; WRITE -- '",
				"SET sql_mode = 'MSSQL'; SELECT 1 AS [']; WRITE -- '",
			],
			'sqlite' => ['WITH x AS (SELECT 1) REPLACE INTO writes VALUES (1, 1)', 'VALUES (1)'],
		};
	}
}
