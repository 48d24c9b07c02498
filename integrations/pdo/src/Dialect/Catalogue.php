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
	/** More names than this cost more than one search for all of them. */
	private const MAX_LOOKUPS = 50;

	/**
	 * Returns the positions of the names that are views, or functions of one row, which can be spelled like a column.
	 * Objects with a smaller OID are built in. The position 0 says that none of the database's own functions can write,
	 * which is only worth finding out if it has few.
	 */
	private const VIEWS_OF_POSTGRESQL = <<<'SQL'
		SELECT position FROM unnest(NAMES) WITH ORDINALITY asked (name, position) WHERE name = ANY (ARRAY(
			SELECT relname FROM pg_catalog.pg_class
			WHERE relname = ANY (NAMES) AND relkind = 'v' AND oid::bigint >= 16384
			UNION SELECT proname FROM pg_catalog.pg_proc WHERE proname = ANY (NAMES) AND oid::bigint >= 16384 AND (
				SELECT typtype = 'c' OR typname IN ('record', 'any', 'anyelement', 'anynonarray', 'anycompatible')
				FROM pg_catalog.pg_type t WHERE t.oid = proargtypes[0])
		)) UNION ALL SELECT 0 FROM (
			SELECT provolatile = 'v' AND prorettype <> 'pg_catalog.trigger'::regtype FROM pg_catalog.pg_proc
			WHERE oid >= 16384 ORDER BY oid LIMIT 100
		) own (may_write) HAVING count(*) < 100 AND bool_or(may_write) IS NOT TRUE
		SQL;

	/** A text that the client's encoding cannot represent would make the whole query fail. */
	private const READABLE = <<<'SQL'
		SELECT CASE WHEN pg_client_encoding() IN ('UTF8', getdatabaseencoding()) THEN content::text
			ELSE regexp_replace(content, '[^[:ascii:]]', '_', 'g') END, may_write, is_view
		FROM (%s) found (content, may_write, is_view)
		SQL;

	private const FUNCTIONS_OF_MYSQL = <<<'SQL'
		SELECT 1 FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE() AND ROUTINE_TYPE = 'FUNCTION'
		SQL;

	private const VIEWS_OF_MYSQL = 'SELECT TABLE_NAME FROM information_schema.VIEWS WHERE TABLE_SCHEMA = DATABASE()';

	/**
	 * Of the built-in functions, only these write data, or run a query that is given as a text. pg_notify() stores
	 * nothing, and a stale job needs it to return to Symfony's queue. Nor do the two extensions for random values.
	 *
	 * A view or a function in standard SQL is stored as a tree, of which we list the names. pg_get_viewdef() and
	 * pg_get_functiondef() would lock its tables, and so wait for the migration of any tenant with the same names.
	 *
	 * The arrays of OIDs hide from the planner how many schemas have a name. Its estimate for hundreds of them would
	 * make the server compile the query each time.
	 */
	private const CODE_OF_POSTGRESQL = <<<'SQL'
		WITH functions AS (
			SELECT p.oid, prokind, lanname, prosrc, proargdefaults, (provolatile = 'v')::int AS may_write,
				CASE WHEN prosrc = '' THEN to_jsonb(p) ->> 'prosqlbody' END AS tree
			FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid = prolang
			WHERE p.oid = ANY (ARRAY(SELECT oid FROM pg_catalog.pg_proc WHERE proname = ANY (NAMES)))
				AND CASE WHEN p.oid < 16384
				THEN proname ~ '^(setval|lowrite|lo_(creat|from|import|put|truncate|unlink)|query_to_xml|ts_stat)'
				ELSE lanname <> 'c' OR provolatile = 'v' AND probin !~ '/(uuid-ossp|pgcrypto)$' END
		), trees (tree, may_write, is_view) AS (
			SELECT concat(tree, proargdefaults), may_write, 0 FROM functions WHERE tree IS NOT NULL
			UNION ALL SELECT ev_action::text, 0, 1
			FROM pg_catalog.pg_rewrite WHERE ev_type = '1' AND ev_class = ANY (ARRAY(
				SELECT oid FROM pg_catalog.pg_class
				WHERE relname = ANY (VIEWS) AND relkind = 'v' AND oid::bigint >= 16384
			))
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
		SELECT ROUTINE_DEFINITION, 1, 0, ROUTINE_SCHEMA FROM information_schema.ROUTINES
		WHERE ROUTINE_TYPE = 'FUNCTION' AND ROUTINE_SCHEMA <> 'sys'
		SQL;

	private const VIEW_OF_MYSQL = <<<'SQL'
		SELECT VIEW_DEFINITION, 0, 1 FROM information_schema.VIEWS WHERE TABLE_SCHEMA = DATABASE()
		SQL;

	/** MariaDB's errors if mysql.proc is missing or has not been upgraded. It cannot run a stored function then. */
	private const NO_ROUTINES = [1146, 1548, 1558, 1728, 1805];

	/** MySQL hides single rows instead. */
	public static function isReadable(PDO $pdo): bool
	{
		return self::isMySql($pdo) || (bool) self::rows($pdo, self::RIGHTS_ON_POSTGRESQL)[0][0];
	}

	/**
	 * Finds the names that can run a function without being followed by parentheses.
	 *
	 * @param non-empty-list<string> $names
	 * @return array{list<string>, bool} those names, and whether that answer holds for any other names too
	 */
	public static function views(PDO $pdo, array $names): array
	{
		if (!self::isMySql($pdo)) {
			$rows = self::rows($pdo, str_replace('NAMES', self::nameArray($pdo, $names), self::VIEWS_OF_POSTGRESQL));
			$positions = array_map(intval(...), array_column($rows, 0));
			$isFound = static fn (int $index): bool => in_array($index + 1, $positions, true);
			return in_array(0, $positions, true)
				? [[], true]
				: [array_values(array_filter($names, $isFound, ARRAY_FILTER_USE_KEY)), false];
		}
		return self::canLookUp($names)
			? [self::column($pdo, self::union(self::VIEWS_OF_MYSQL, self::viewLookups($names))), false]
			: [self::allViewsOfMySql($pdo), true];
	}

	/**
	 * This takes longer with each table. It finds none unless the database has a function.
	 *
	 * @return list<string>
	 */
	public static function allViewsOfMySql(PDO $pdo): array
	{
		return self::column($pdo, self::union(self::VIEWS_OF_MYSQL, ['EXISTS (' . self::FUNCTIONS_OF_MYSQL . ')']));
	}

	/** Whether the user may call a function of the current database. On MariaDB, this reads all its routines. */
	public static function hasFunctionsOnMySql(PDO $pdo): bool
	{
		return self::rows($pdo, self::FUNCTIONS_OF_MYSQL . ' LIMIT 1') !== [];
	}

	/**
	 * On PostgreSQL, this looks in every schema, because the search path can change at any time.
	 *
	 * @param list<string> $functions as in QueryNames::$calls
	 * @param list<string> $views results of views()
	 * @return list<array{string, bool, bool, string|null}> the code, whether the server lets it write by itself,
	 *        whether it is a view's, and the database of a function of MySQL. The code is empty if it is not SQL, or if
	 *        this user may not see it
	 */
	public static function code(PDO $pdo, array $functions, array $views): array
	{
		$queries = [];
		if (!self::isMySql($pdo)) {
			$lists = [
				'NAMES' => self::nameArray($pdo, [...$functions, ...$views]),
				'VIEWS' => self::nameArray($pdo, $views),
			];
			$queries[] = sprintf(self::READABLE, strtr(self::CODE_OF_POSTGRESQL, $lists));
		} else {
			if ($functions !== []) {
				$queries[] = self::union(self::CODE_OF_MYSQL, self::functionLookups($functions));
			}
			if ($views !== []) {
				$queries[] = self::union(self::VIEW_OF_MYSQL, self::viewLookups($views));
			}
		}
		$rows = array_merge(...array_map(static fn (string $sql): array => self::rows($pdo, $sql), $queries));
		return array_map(
			static fn (array $row): array =>
				[(string) $row[0], (bool) $row[1], (bool) $row[2], isset($row[3]) ? (string) $row[3] : null],
			$rows,
		);
	}

	/**
	 * The subquery hides the names from the planner, which would scan the catalogue for one that many schemas have.
	 *
	 * @param list<string> $names
	 */
	private static function nameArray(PDO $pdo, array $names): string
	{
		$quoted = array_map(static fn (string $name): string => $pdo->quote($name) ?: 'NULL', $names);
		return '(SELECT ARRAY[' . implode(', ', $quoted) . ']::name[])::name[]';
	}

	/**
	 * MariaDB only goes straight to an object if a condition has one database and one name. With IN or OR, it lists
	 * all of them.
	 *
	 * @param list<string> $conditions
	 */
	private static function union(string $query, array $conditions): string
	{
		// LIMIT overrides sql_select_limit.
		return "$query AND " . implode(" UNION ALL $query AND ", $conditions) . ' LIMIT 1000000';
	}

	/**
	 * @param list<string> $views
	 * @return list<string>
	 */
	private static function viewLookups(array $views): array
	{
		return self::canLookUp($views)
			? array_map(static fn (string $view): string => "TABLE_NAME = '$view'", $views)
			: [self::isOneOf('TABLE_NAME', $views)];
	}

	/**
	 * @param list<string> $functions
	 * @return list<string>
	 */
	private static function functionLookups(array $functions): array
	{
		$conditions = [];
		$others = [];
		foreach ($functions as $function) {
			$parts = explode("\0", $function, 2);
			$name = end($parts);
			if (count($conditions) < self::MAX_LOOKUPS && self::canLookUp($parts)) {
				$database = count($parts) === 1 ? 'DATABASE()' : "'$parts[0]'";
				$conditions[] = "ROUTINE_SCHEMA = $database AND ROUTINE_NAME = '$name'";
			} else {
				$others[] = $name;
			}
		}
		return $others === [] ? $conditions : [...$conditions, self::isOneOf('ROUTINE_NAME', $others)];
	}

	/** @param list<string> $names */
	private static function canLookUp(array $names): bool
	{
		// Every character set and SQL mode reads these characters alike.
		return count($names) <= self::MAX_LOOKUPS && preg_grep('/^[\w$ .-]{1,64}$/D', $names, PREG_GREP_INVERT) === [];
	}

	/** @return list<string> */
	private static function column(PDO $pdo, string $sql): array
	{
		return array_map(strval(...), array_column(self::rows($pdo, $sql), 0));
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
