<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Dialect;

use PDO;
use PDOException;
use RedisLock\Pdo\Sql\Sql;

/**
 * Asks PostgreSQL or MySQL for the stored code that a query can run.
 *
 * @internal
 */
final class Catalogue
{
	/** Objects with a smaller OID are built in. A function with one row as its argument can be spelled like a column. */
	private const VIEWS_OF_POSTGRESQL = <<<'SQL'
		WITH own AS (SELECT proname, provolatile, proargtypes FROM pg_catalog.pg_proc
			WHERE oid >= 16384 AND prorettype <> 'pg_catalog.trigger'::regtype)
		SELECT name, 0, 0 FROM (
			SELECT relname FROM pg_catalog.pg_class WHERE relkind = 'v' AND oid >= 16384
			UNION SELECT proname FROM own JOIN pg_catalog.pg_type t ON t.oid = proargtypes[0]
			WHERE typtype = 'c' OR typname IN ('record', 'any', 'anyelement', 'anynonarray', 'anycompatible')
		) names (name) WHERE EXISTS (SELECT FROM own WHERE provolatile = 'v')
		SQL;

	/** A text that the client's encoding cannot represent would make the whole query fail. */
	private const READABLE = <<<'SQL'
		SELECT CASE WHEN pg_client_encoding() IN ('UTF8', getdatabaseencoding()) THEN content::text
			ELSE regexp_replace(content, '[^[:ascii:]]', '_', 'g') END, may_write, is_view
		FROM (%s) found (content, may_write, is_view)
		SQL;

	/** LIMIT overrides sql_select_limit. */
	private const VIEWS_OF_MYSQL = <<<'SQL'
		SELECT TABLE_NAME FROM information_schema.VIEWS WHERE TABLE_SCHEMA = DATABASE() AND EXISTS (
			SELECT 1 FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE() AND ROUTINE_TYPE = 'FUNCTION'
		) LIMIT 1000000
		SQL;

	/**
	 * Of the built-in functions, only these write data, or run a query that is given as a text. pg_notify() stores
	 * nothing, and a stale job needs it to return to Symfony's queue. Nor do the two extensions for random values.
	 *
	 * A view or a function in standard SQL is stored as a tree, of which we list the names. pg_get_viewdef() and
	 * pg_get_functiondef() would lock its tables, and so wait for the migration of any tenant with the same names.
	 */
	private const CODE_OF_POSTGRESQL = <<<'SQL'
		WITH functions AS (
			SELECT p.oid, prokind, lanname, prosrc, proargdefaults, (provolatile = 'v')::int AS may_write,
				CASE WHEN prosrc = '' THEN to_jsonb(p) ->> 'prosqlbody' END AS tree
			FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid = prolang
			WHERE proname = ANY (NAMES) AND CASE WHEN p.oid < 16384
				THEN proname ~ '^(setval|lowrite|lo_(creat|from|import|put|truncate|unlink)|query_to_xml|ts_stat)'
				ELSE lanname <> 'c' OR provolatile = 'v' AND probin !~ '/(uuid-ossp|pgcrypto)$' END
		), trees (tree, may_write, is_view) AS (
			SELECT concat(tree, proargdefaults), may_write, 0 FROM functions WHERE tree IS NOT NULL
			UNION ALL SELECT ev_action::text, 0, 1
			FROM pg_catalog.pg_class c JOIN pg_catalog.pg_rewrite ON ev_class = c.oid AND ev_type = '1'
			WHERE relname = ANY (VIEWS) AND relkind = 'v' AND c.oid >= 16384
		), used AS (
			SELECT DISTINCT field, substring(left(rest, 10) FROM '^[0-9]+')::oid AS id, is_view
			FROM trees, unnest(ARRAY[':funcid ', ':opfuncid ', ':aggfnoid ', ':relid ']) field,
				unnest((string_to_array(tree, field))[2:]) rest
		)
		SELECT CASE
			WHEN prokind = 'a' THEN (SELECT aggtransfn::text || '() ' || aggfinalfn::text || '()'
				FROM pg_catalog.pg_aggregate WHERE aggfnoid = functions.oid)
			WHEN lanname IN ('sql', 'plpgsql') AND oid >= 16384 THEN concat(
				pg_catalog.pg_get_expr(proargdefaults, 0), ' ', prosrc,
				CASE WHEN lanname = 'sql' AND prosrc ~* '[[:<:]]into[[:>:]]' THEN ' CREATE' END)
			END, may_write, 0 FROM functions WHERE tree IS NULL
		UNION SELECT CASE WHEN tree ~ ':commandType [2-6]' THEN 'UPDATE' ELSE 'SELECT' END, may_write, 0
			FROM trees WHERE is_view = 0
		UNION SELECT concat('FROM ', CASE WHEN field = ':relid '
			THEN (SELECT quote_ident(relname) FROM pg_catalog.pg_class WHERE oid = id AND relkind = 'v')
			ELSE (SELECT quote_ident(proname) || '()' FROM pg_catalog.pg_proc WHERE oid = id)
			END), 0, is_view FROM used
		SQL;

	/** A query that fails for lack of these rights would abort the job's transaction. */
	private const RIGHTS_ON_POSTGRESQL = <<<'SQL'
		SELECT bool_and(has_table_privilege('pg_catalog.pg_' || name, 'SELECT'))::int
		FROM unnest(ARRAY['proc', 'class', 'type', 'language', 'rewrite', 'aggregate']) name
		SQL;

	/** MySQL does not enforce READS SQL DATA, so only the body counts. */
	private const CODE_OF_MYSQL = <<<'SQL'
		SELECT ROUTINE_DEFINITION, 1, 0 FROM information_schema.ROUTINES
		WHERE ROUTINE_TYPE = 'FUNCTION' AND ROUTINE_SCHEMA <> 'sys' AND NAMES LIMIT 1000000
		SQL;

	private const VIEW_OF_MYSQL = <<<'SQL'
		SELECT VIEW_DEFINITION, 0, 1 FROM information_schema.VIEWS
		WHERE TABLE_SCHEMA = DATABASE() AND NAMES LIMIT 1000000
		SQL;

	/** MariaDB's errors if mysql.proc is missing or has not been upgraded. It cannot run a stored function then. */
	private const NO_ROUTINES = [1146, 1548, 1558, 1728, 1805];

	/** MySQL hides single rows instead. */
	public static function isReadable(PDO $pdo): bool
	{
		return self::isMySql($pdo) || (bool) self::rows($pdo, self::RIGHTS_ON_POSTGRESQL)[0][0];
	}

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
	 * @return list<array{string, bool, bool}> the code, whether the server lets it write by itself, and whether it is a
	 *        view's. The code is empty if it is not SQL, or if this user may not see it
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
		return array_map(static fn (array $row): array => [(string) $row[0], (bool) $row[1], (bool) $row[2]], $rows);
	}

	/** @return list<list<string|int|null>> */
	private static function rows(PDO $pdo, string $sql): array
	{
		$wasOpen = $pdo->inTransaction();
		try {
			// @: with PDO::ERRMODE_WARNING, an error would be a warning.
			$rows = @Sql::rowsBeforeQuery($pdo, $sql);
		} catch (PDOException $exception) {
			if (!self::isMySql($pdo) || !in_array($exception->errorInfo[1] ?? null, self::NO_ROUTINES, true)) {
				throw $exception;
			}
			$rows = [];
		}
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
