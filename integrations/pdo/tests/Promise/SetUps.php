<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Promise;

use PDO;
use ReflectionClass;

/** The PDO attributes and server settings that affect transactions, buffering, quoting or errors. */
final class SetUps
{
	/** Why the other attributes need no row. */
	public const EXPLAINED = [
		'it can only be read' => [
			'SERVER_VERSION', 'CLIENT_VERSION', 'SERVER_INFO', 'CONNECTION_STATUS', 'DRIVER_NAME',
			'pgsql RESULT_MEMORY_SIZE', 'sqlite READONLY_STATEMENT', 'sqlite BUSY_STATEMENT',
		],
		'none of the three drivers implements it' => ['CURSOR_NAME', 'FETCH_CATALOG_NAMES', 'MAX_COLUMN_LEN'],
		'it belongs to one statement, and only changes how that reads' => ['CURSOR', 'sqlite EXPLAIN_STATEMENT'],
		'it only affects how the connection is encrypted' => [
			'mysql SSL_KEY', 'mysql SSL_CERT', 'mysql SSL_CA', 'mysql SSL_CAPATH', 'mysql SSL_CIPHER',
			'mysql SSL_VERIFY_SERVER_CERT', 'mysql SERVER_PUBLIC_KEY',
		],
		'it only allows files for LOAD DATA, which counts as a write' => [
			'mysql LOCAL_INFILE', 'mysql LOCAL_INFILE_DIRECTORY',
		],
	];

	/** @return array<string, SetUp> */
	public static function of(string $driver): array
	{
		return [
			'defaults' => new SetUp(isQuick: true),
			'silent errors' => new SetUp(attributes: ['ERRMODE' => PDO::ERRMODE_SILENT]),
			'warnings' => new SetUp(attributes: ['ERRMODE' => PDO::ERRMODE_WARNING]),
			'upper case' => new SetUp(['CASE' => PDO::CASE_UPPER]),
			'empty strings as null' => new SetUp(['ORACLE_NULLS' => PDO::NULL_EMPTY_STRING]),
			'null as a string' => new SetUp(['ORACLE_NULLS' => PDO::NULL_TO_STRING]),
			'numbers as strings' => new SetUp(['STRINGIFY_FETCHES' => true]),
			'objects by default' => new SetUp(['DEFAULT_FETCH_MODE' => PDO::FETCH_OBJ]),
			'a timeout' => new SetUp(['TIMEOUT' => 20]),
			'persistent' => new SetUp(['PERSISTENT' => true]),
			'a statement class' => new SetUp(['STATEMENT_CLASS' => [(new class extends \PDOStatement {
			})::class]]),
		] + match ($driver) {
			'pgsql' => self::ofPostgreSql(),
			'mysql' => self::ofMySql(),
			'sqlite' => self::ofSqlite(),
		};
	}

	/** @return array<string, int> by a name such as "PREFETCH" or "mysql FOUND_ROWS", whichever class has it */
	public static function attributesOfThisPhp(): array
	{
		static $attributes = [];
		$classes = ['' => PDO::class, 'pgsql' => 'Pdo\Pgsql', 'mysql' => 'Pdo\Mysql', 'sqlite' => 'Pdo\Sqlite'];
		foreach ($attributes === [] ? array_filter($classes, class_exists(...)) : [] as $driver => $class) {
			foreach ((new ReflectionClass($class))->getReflectionConstants() as $constant) {
				if ($constant->class === $class && preg_match('/^(?:(\w+)_)?ATTR_(\w+)$/', $constant->name, $name)) {
					// @: PHP 8.5 has deprecated the drivers' constants in PDO itself.
					$attributes[ltrim(($driver ?: strtolower($name[1])) . " $name[2]")] = @$constant->getValue();
				}
			}
		}
		return $attributes;
	}

	private static function ofPostgreSql(): array
	{
		$set = static fn (string $setting) => new SetUp(settings: ["SET $setting"]);
		// Doctrine turns prepares off, and PHP 8.5 can then crash while it streams, even without a lock.
		$streaming = ['PREFETCH' => 0] + (PHP_VERSION_ID < 80600 ? ['pgsql DISABLE_PREPARES' => false] : []);
		return [
			'a replica' => new SetUp(hasReplica: true),
			'streaming' => new SetUp($streaming, isQuick: PHP_VERSION_ID >= 80500),
			'streaming, with a replica' => new SetUp($streaming, hasReplica: true),
			'streaming, turned on later' => new SetUp(attributes: $streaming),
			'streaming, with silent errors' => new SetUp($streaming, ['ERRMODE' => PDO::ERRMODE_SILENT]),
			'chunks' => new SetUp(['pgsql CHUNK_SIZE' => 2]),
			'chunks, with a replica' => new SetUp(['pgsql CHUNK_SIZE' => 2], hasReplica: true),
			'emulated prepares' => new SetUp(['EMULATE_PREPARES' => true]),
			'no prepares' => new SetUp(['pgsql DISABLE_PREPARES' => true]),
			'repeatable read' => $set("default_transaction_isolation = 'repeatable read'"),
			'serializable' => $set("default_transaction_isolation = 'serializable'"),
			'backslashes escape' => $set('standard_conforming_strings = off'),
			'bytes as escapes' => $set("bytea_output = 'escape'"),
			'Latin-1' => $set("client_encoding = 'LATIN1'"),
			'asynchronous commits' => $set('synchronous_commit = off'),
			'no row security' => $set('row_security = off'),
		];
	}

	private static function ofMySql(): array
	{
		$set = static fn (string $setting, bool $needsMariaDb = false, bool $isQuick = false) =>
			new SetUp(settings: ["SET $setting"], needsMariaDb: $needsMariaDb, isQuick: $isQuick);
		return [
			'a replica' => new SetUp(hasReplica: true),
			'unbuffered' => new SetUp(['mysql USE_BUFFERED_QUERY' => false]),
			'unbuffered, with a replica' => new SetUp(['mysql USE_BUFFERED_QUERY' => false], hasReplica: true),
			'emulated prepares' => new SetUp(['EMULATE_PREPARES' => true]),
			'real prepares' => new SetUp(['EMULATE_PREPARES' => false]),
			'direct queries' => new SetUp(['mysql DIRECT_QUERY' => true]),
			'national strings' => new SetUp(['DEFAULT_STR_PARAM' => PDO::PARAM_STR_NATL, 'EMULATE_PREPARES' => true]),
			'table names in columns' => new SetUp(attributes: ['FETCH_TABLE_NAMES' => true]),
			'found rows' => new SetUp(['mysql FOUND_ROWS' => true]),
			'spaces after functions' => new SetUp(['mysql IGNORE_SPACE' => true]),
			'compression' => new SetUp(['mysql COMPRESS' => true]),
			'single statements' => new SetUp(['mysql MULTI_STATEMENTS' => false]),
			'no autocommit in PDO' => new SetUp(['AUTOCOMMIT' => false], needsCommit: true),
			'no autocommit on the server' =>
				new SetUp(['mysql INIT_COMMAND' => 'SET autocommit = 0'], needsCommit: true),
			'autocommit against PDO' => new SetUp(['AUTOCOMMIT' => false], settings: ['SET autocommit = 1']),
			'chained commits' => $set("completion_type = 'CHAIN'", isQuick: true),
			'chained single statements' =>
				new SetUp(['mysql MULTI_STATEMENTS' => false], settings: ["SET completion_type = 'CHAIN'"]),
			'commits that disconnect' => $set("completion_type = 'RELEASE'"),
			'read committed' => $set('SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED'),
			'serializable' => $set('SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE'),
			'snapshot isolation' => $set('innodb_snapshot_isolation = ON', needsMariaDb: true),
			'snapshot isolation without autocommit' => new SetUp(
				settings: ['SET innodb_snapshot_isolation = ON, autocommit = 0'],
				needsCommit: true,
				needsMariaDb: true,
			),
			'German' => $set("lc_messages = 'de_DE'"),
			'no SQL mode' => $set("sql_mode = ''"),
			'traditional' => $set("sql_mode = 'TRADITIONAL,NO_UNSIGNED_SUBTRACTION,HIGH_NOT_PRECEDENCE'"),
			'ANSI' => $set("sql_mode = 'ANSI'"),
			'plain backslashes' => $set("sql_mode = 'NO_BACKSLASH_ESCAPES'"),
			'Oracle' => $set("sql_mode = 'ORACLE,EMPTY_STRING_IS_NULL'", needsMariaDb: true),
			'safe updates' => $set('sql_safe_updates = 1, sql_select_limit = 1000'),
			'Latin-1' => $set('NAMES latin1'),
		];
	}

	private static function ofSqlite(): array
	{
		$pragma = static fn (string $setting) => new SetUp(settings: ["PRAGMA $setting"]);
		return [
			'extended codes' => new SetUp(['sqlite EXTENDED_RESULT_CODES' => true]),
			'an existing file' => new SetUp(['sqlite OPEN_FLAGS' => 2]),
			'immediate transactions' => new SetUp(attributes: ['sqlite TRANSACTION_MODE' => 1]),
			'foreign keys' => $pragma('foreign_keys = ON'),
			'no syncing' => $pragma('synchronous = OFF'),
			'counted changes' => $pragma('count_changes = ON'),
			'full column names' => $pragma('full_column_names = ON'),
			'uncommitted reads' => $pragma('read_uncommitted = ON'),
		];
	}
}
