<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Dialect;

use PDO;

/**
 * Asks PostgreSQL or MySQL for the stored code that a query can run.
 *
 * @internal
 */
final class Catalogue
{
	/** Objects with a smaller OID are built in. A function with one row as its argument can be spelled like a column. */
	private const VIEWS_OF_POSTGRESQL = <<<'SQL'
		WITH own AS (SELECT proname, pronargs, proargtypes FROM pg_catalog.pg_proc
			WHERE oid >= 16384 AND provolatile = 'v' AND prorettype <> 'pg_catalog.trigger'::regtype)
		SELECT relname, 0 FROM pg_catalog.pg_class WHERE relkind = 'v' AND oid >= 16384 AND EXISTS (SELECT FROM own)
		UNION SELECT proname, 0 FROM own JOIN pg_catalog.pg_type t ON t.oid = proargtypes[0] AND typtype = 'c'
		SQL;

	/** A text that the client's encoding cannot represent would make the whole query fail. */
	private const READABLE = <<<'SQL'
		SELECT CASE WHEN pg_client_encoding() IN ('UTF8', getdatabaseencoding()) THEN content::text
			ELSE regexp_replace(content, '[^[:ascii:]]', '_', 'g') END, may_write FROM (%s) found (content, may_write)
		SQL;

	/** LIMIT overrides sql_select_limit. */
	private const VIEWS_OF_MYSQL = <<<'SQL'
		SELECT TABLE_NAME FROM information_schema.VIEWS WHERE TABLE_SCHEMA = DATABASE() AND EXISTS (
			SELECT 1 FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE() AND ROUTINE_TYPE = 'FUNCTION'
		) LIMIT 1000000
		SQL;

	/**
	 * Of the built-in functions, only these write data, or run a query that is given as a text. pg_notify() stores
	 * nothing, and a stale job needs it to return to Symfony's queue.
	 */
	private const CODE_OF_POSTGRESQL = <<<'SQL'
		SELECT CASE
			WHEN prokind = 'a' THEN (SELECT aggtransfn::text || '() ' || aggfinalfn::text || '()'
				FROM pg_catalog.pg_aggregate WHERE aggfnoid = p.oid)
			WHEN lanname IN ('sql', 'plpgsql') AND p.oid >= 16384 THEN concat(
				pg_catalog.pg_get_expr(proargdefaults, 0), ' ',
				COALESCE(NULLIF(prosrc, ''), substring(pg_catalog.pg_get_functiondef(p.oid) FROM 'LANGUAGE sql(.*)')))
			END, CASE WHEN provolatile = 'v' THEN 1 ELSE 0 END
		FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid = prolang
		WHERE proname = ANY (NAMES) AND CASE WHEN p.oid >= 16384 THEN provolatile = 'v' OR lanname <> 'c'
			ELSE proname ~ '^(setval|lowrite|lo_(creat|from|import|put|truncate|unlink)|query_to_xml)' END
		UNION SELECT pg_catalog.pg_get_viewdef(oid), 0 FROM pg_catalog.pg_class
		WHERE relname = ANY (VIEWS) AND relkind = 'v' AND oid >= 16384
		SQL;

	/** MySQL does not enforce READS SQL DATA, so only the body counts. */
	private const CODE_OF_MYSQL = <<<'SQL'
		SELECT ROUTINE_DEFINITION, 1 FROM information_schema.ROUTINES
		WHERE ROUTINE_TYPE = 'FUNCTION' AND ROUTINE_SCHEMA <> 'sys' AND NAMES LIMIT 1000000
		SQL;

	private const VIEW_OF_MYSQL = <<<'SQL'
		SELECT VIEW_DEFINITION, 1 FROM information_schema.VIEWS WHERE TABLE_SCHEMA = DATABASE() AND NAMES LIMIT 1000000
		SQL;

	/**
	 * Returns the names that can run a function without being followed by parentheses. There are none unless the
	 * database has a function that might write.
	 *
	 * @return list<string>
	 */
	public static function views(PDO $pdo): array
	{
		$query = self::isMySql($pdo) ? self::VIEWS_OF_MYSQL : sprintf(self::READABLE, self::VIEWS_OF_POSTGRESQL);
		return array_map(strval(...), array_column(self::rows($pdo, $query), 0));
	}

	/**
	 * Looks in every schema, because the search path can change at any time.
	 *
	 * @param list<string> $functions
	 * @param list<string> $views results of views()
	 * @return list<array{bool, string}> whether the server lets the code write by itself, and the code. That is empty
	 *        if it is not SQL, or if this user may not see it
	 */
	public static function code(PDO $pdo, array $functions, array $views): array
	{
		$queries = [];
		if (!self::isMySql($pdo)) {
			$list = static fn (array $names): string =>
				'ARRAY[' . implode(', ', array_filter(array_map($pdo->quote(...), $names))) . ']::name[]';
			$lists = ['NAMES' => $list([...$functions, ...$views]), 'VIEWS' => $list($views)];
			$queries[] = sprintf(self::READABLE, strtr(self::CODE_OF_POSTGRESQL, $lists));
		} else {
			if ($functions !== []) {
				$queries[] = str_replace('NAMES', self::isOneOf('ROUTINE_NAME', $functions), self::CODE_OF_MYSQL);
			}
			if ($views !== []) {
				$queries[] = str_replace('NAMES', self::isOneOf('TABLE_NAME', $views), self::VIEW_OF_MYSQL);
			}
		}
		$rows = array_merge(...array_map(static fn (string $sql): array => self::rows($pdo, $sql), $queries));
		return array_map(static fn (array $row): array => [(bool) $row[1], (string) $row[0]], $rows);
	}

	/** @return list<list<string|int|null>> */
	private static function rows(PDO $pdo, string $sql): array
	{
		$wasOpen = $pdo->inTransaction();
		$rows = Sql::rowsBeforeQuery($pdo, $sql);
		if (self::isMySql($pdo) && $pdo->inTransaction() && !$wasOpen) {
			// Without autocommit, the query has begun a transaction, whose snapshot would be too early for the job.
			Sql::run($pdo, MySql::ROLLBACK);
		}
		return $rows;
	}

	/** @param list<string> $names */
	private static function isOneOf(string $column, array $names): string
	{
		if (preg_match('/[\x80-\xff]/', implode($names)) === 1) {
			// The column's own character set lacks some characters, with which it could not be compared.
			$column = "CONVERT($column USING utf8mb4) COLLATE utf8mb4_general_ci";
		}
		// Match every row rather than escape a name, because quote() does not follow SET NAMES.
		return strpbrk(implode($names), "'\\") === false ? "$column IN ('" . implode("', '", $names) . "')" : 'TRUE';
	}

	private static function isMySql(PDO $pdo): bool
	{
		return $pdo->getAttribute(PDO::ATTR_DRIVER_NAME) === 'mysql';
	}
}
