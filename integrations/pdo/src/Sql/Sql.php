<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Sql;

use PDO;
use PDOException;
use PDOStatement;
use WeakMap;

/**
 * Runs statements on a PDO object whose attributes are the caller's. It must not matter how errors are reported,
 * whether prepared statements are emulated, or whether numbers come as strings. So all values are in the text, as
 * decimal or hexadecimal digits, and nothing is prepared.
 *
 * @internal
 */
final class Sql
{
	/** @var WeakMap<PDO, bool>|null whether a connection to PostgreSQL streams its results, which PDO does not tell */
	private static ?WeakMap $streams = null;

	/** A table name goes into the SQL text, so only plain ones are let through. */
	public static function validTable(string $table): string
	{
		if (!preg_match('/^([A-Za-z0-9_$][A-Za-z0-9_$-]{0,62})(\.(?1))?$/D', $table)) {
			throw new \ValueError(
				'The table name must have the form "table" or "schema.table". Each part must consist of 1 to 63 '
					. 'letters, digits, underscores, dollar signs or hyphens, and must not start with a hyphen',
			);
		}
		return $table;
	}

	/** Runs a statement without a result. Returns the number of rows. */
	public static function run(PDO $pdo, string $sql): int
	{
		$rows = $pdo->exec($sql);
		return $rows === false ? throw self::error($pdo->errorInfo()) : $rows;
	}

	/**
	 * Runs a query, and takes all of its result.
	 *
	 * @return list<list<string|int|null>>
	 */
	public static function rows(PDO $pdo, string $sql): array
	{
		if ($pdo instanceof MysqliPdo) {
			return $pdo->rows($sql) ?? throw self::error($pdo->errorInfo());
		}
		if (self::mayStream($pdo)) {
			return self::rowsDespiteStreaming($pdo, $sql);
		}
		$options = $pdo->getAttribute(PDO::ATTR_DRIVER_NAME) === 'pgsql' ? self::oneRoundTrip() : [];
		return self::fetchAll(self::execute($pdo, $sql, $options));
	}

	/**
	 * As rows(), for a query just before one of the application's, which may have turned streaming on since we asked.
	 * It is prepared as the application's queries are, so that it leaves PHP 8.5.9 no pointer that they would not.
	 *
	 * @return list<list<string|int|null>>
	 */
	public static function rowsBeforeQuery(PDO $pdo, string $sql): array
	{
		return (self::$streams[$pdo] ?? null) === false
			? self::fetchAll(self::execute($pdo, $sql, [PDO::ATTR_PREFETCH => 1]))
			: self::rows($pdo, $sql);
	}

	/** Whether the driver can stream a result, as PostgreSQL's does since PHP 8.5 with PDO::ATTR_PREFETCH => 0. */
	public static function mayStream(PDO $pdo): bool
	{
		return PHP_VERSION_ID >= 80500 && $pdo->getAttribute(PDO::ATTR_DRIVER_NAME) === 'pgsql';
	}

	/** Finds out with a query whether such a connection is set to stream now. Call it outside a transaction. */
	public static function streams(PDO $pdo): bool
	{
		unset(self::$streams[$pdo]);
		self::rows($pdo, 'SHOW role');
		return self::$streams[$pdo] ?? false;
	}

	/**
	 * Call this before a buffered query. PHP only closes the previous statement before a streamed one. Otherwise that
	 * statement is closed by its destructor, which discards the rows of whichever result is streaming by then.
	 *
	 * @return bool whether the connection is known to stream
	 */
	public static function closeLastStatement(PDO $pdo): bool
	{
		if (!(self::$streams[$pdo] ?? false)) {
			return false;
		}
		if ($pdo->getAttribute(PDO::ATTR_EMULATE_PREPARES) || $pdo->getAttribute(self::disablePrepares())) {
			// The server has no statement to close, and a streamed query could make PHP 8.5.9 read freed memory.
			return true;
		}
		try {
			// @: with PDO::ERRMODE_WARNING, an error would be a warning.
			self::fetchAll(@self::execute($pdo, 'SHOW role', []));
		} catch (PDOException) {
			// The transaction has failed or the connection is lost, and the next statement reports that.
		}
		return true;
	}

	/**
	 * PHP 8.5.9 keeps a pointer to a statement that the server has not prepared, and reads it at the next streamed
	 * query, even if it has been freed. So the first query finds out whether the connection streams, and if it does, we
	 * have the server prepare our queries. On a later PHP, we follow the application, whose pool may not allow that.
	 *
	 * @return list<list<string|int|null>>
	 */
	private static function rowsDespiteStreaming(PDO $pdo, string $sql): array
	{
		self::$streams ??= new WeakMap();
		$buffered = [PDO::ATTR_PREFETCH => 1];
		$prepared = PHP_VERSION_ID > 80509
			? []
			: [PDO::ATTR_EMULATE_PREPARES => false, self::disablePrepares() => false];
		if (!isset(self::$streams[$pdo]) && $sql !== 'SHOW role' && $pdo->inTransaction()) {
			// Find out with a harmless query, because we could not replace that pointer in a failed transaction.
			self::rowsDespiteStreaming($pdo, 'SHOW role');
		}
		if (isset(self::$streams[$pdo])) {
			self::closeLastStatement($pdo);
			$options = $buffered + (self::$streams[$pdo] ? $prepared : self::oneRoundTrip());
			return self::fetchAll(self::execute($pdo, $sql, $options));
		}
		$wasBusy = $pdo->inTransaction();
		$statement = self::execute($pdo, $sql, self::oneRoundTrip());
		$hasBecomeBusy = !$wasBusy && $pdo->inTransaction();
		$rows = self::fetchAll($statement);
		if ($hasBecomeBusy || $statement->rowCount() !== count($rows)) {
			self::$streams[$pdo] = true;
			unset($statement);
			// A buffered query ends the stream, and replaces that pointer without reading it.
			self::execute($pdo, 'SHOW role', $buffered + $prepared);
		} elseif ($rows !== []) {
			self::$streams[$pdo] = false;
		}
		return $rows;
	}

	/** @param array<int, mixed> $options */
	private static function execute(PDO $pdo, string $sql, array $options): PDOStatement
	{
		// MySQL's driver ignores this attribute among the options, and would need a second round trip.
		$prepares = $pdo->getAttribute(PDO::ATTR_DRIVER_NAME) === 'mysql'
			&& !$pdo->getAttribute(PDO::ATTR_EMULATE_PREPARES)
			&& $pdo->setAttribute(PDO::ATTR_EMULATE_PREPARES, true);
		try {
			$statement = $pdo->prepare($sql, $options);
		} finally {
			if ($prepares) {
				$pdo->setAttribute(PDO::ATTR_EMULATE_PREPARES, false);
			}
		}
		if (!$statement instanceof PDOStatement) {
			throw self::error($pdo->errorInfo());
		}
		if (!$statement->execute()) {
			throw self::error($statement->errorInfo());
		}
		return $statement;
	}

	/** @return list<list<string|int|null>> */
	private static function fetchAll(PDOStatement $statement): array
	{
		$rows = $statement->fetchAll(PDO::FETCH_NUM);
		// On SQLite an unfinished statement would keep the transaction from being committed.
		$statement->closeCursor();
		return $rows;
	}

	/**
	 * Prepared statements of the server cost two more round trips, and do not work behind every connection pooler.
	 *
	 * @return array<int, mixed>
	 */
	private static function oneRoundTrip(): array
	{
		return [self::disablePrepares() => true];
	}

	/** The number of PostgreSQL's attribute. */
	private static function disablePrepares(): int
	{
		// The old name is deprecated since PHP 8.5.
		$name = PHP_VERSION_ID >= 80400 ? 'Pdo\Pgsql::ATTR_DISABLE_PREPARES' : 'PDO::PGSQL_ATTR_DISABLE_PREPARES';
		return constant($name);
	}

	/** @param array<mixed> $info a result of errorInfo() */
	public static function error(array $info): PDOException
	{
		$error = new PDOException(sprintf('SQLSTATE[%s]: %s', $info[0] ?? '?', $info[2] ?? 'unknown error'));
		$error->errorInfo = $info;
		return $error;
	}
}
