<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Console;

use Closure;
use Exception;
use PDO;
use PDOException;
use RedisLock\Pdo\Dialect\Dialect;
use RedisLock\Pdo\Dialect\Dialects;
use RedisLock\Pdo\Dialect\PostgreSql;
use RedisLock\Pdo\Sql\Sql;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\FenceReader;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Table\IdText;
use RedisLock\Pdo\Table\Limits;
use RedisLock\Pdo\Table\RawConnection;
use RedisLock\Pdo\Table\Replica;
use RedisLock\Pdo\Table\Unfinished;
use RuntimeException;
use ValueError;

/**
 * Examines a fence table for the doctor command of a framework.
 *
 * @internal
 * @phpstan-type Result array{'problem'|'warning'|'hint', string, string, string}
 */
final class Diagnosis
{
	/** Limits the search for unfinished IDs, because no index covers the flag, and a table can have millions of IDs. */
	private const IDS_TO_READ = 100_000;

	private const LOCKS_TO_NAME = 10;

	/**
	 * @param bool $isRequired the settings say that the application uses the table
	 * @param string $howToCreate the framework's way to create it
	 */
	public function __construct(private readonly bool $isRequired, private readonly string $howToCreate)
	{
	}

	/**
	 * @param Closure(): array{PDO, string} $connect gives the connection and the name of its table
	 * @return list<Finding>
	 */
	public function examine(string $connection, Closure $connect): array
	{
		$findings = [];
		foreach ($this->results($connect) as [$severity, $id, $what, $remedy]) {
			$findings[] = new Finding("fence-table-$id", $severity, $what, $remedy, "database $connection");
		}
		return $findings;
	}

	/**
	 * @param Closure(): array{PDO, string} $connect
	 * @return list<Result>
	 */
	private function results(Closure $connect): array
	{
		try {
			[$pdo, $table] = $connect();
			$dialect = Dialects::of($pdo, Sql::validTable($table));
		} catch (Exception | ValueError $problem) {
			$remedy = 'fenced writes need a working PDO connection to PostgreSQL, MySQL, MariaDB or SQLite';
			return [[$this->isRequired ? 'problem' : 'hint', 'unreachable', $problem->getMessage(), $remedy]];
		}
		$results = [];
		try {
			if ($dialect->hasRowSecurity($pdo, forThisRole: true)) {
				// Warn even if the probe passes, because a policy may hide the floor's row, or hide old rows from the
				// clean-up.
				$what = "row-level security applies to $table, but fencing needs access to all of its rows";
				$results[] = ['warning', 'row-security', $what, sprintf(FenceReader::ROW_SECURITY, $table)];
			}
			self::probe($pdo, $dialect);
			return [
				...$results,
				...$this->proxy($pdo, $dialect),
				...self::withinTimeLimit($table, 'unfinished once() IDs', static fn () => self::marks($pdo, $dialect)),
				...self::deletion($pdo, $dialect, $table),
				...$this->endlessWaits($pdo, $dialect),
				...self::withinTimeLimit(
					$table,
					'fencing tokens that lie in the future',
					static fn () => self::ahead($pdo, $dialect, $table),
				),
			];
		} catch (Exception $problem) {
			if (RawConnection::isMissing($problem)) {
				$hint = $dialect instanceof PostgreSql ? '. ' . RawConnection::HIDDEN_SCHEMA : '';
				$remedy = $this->howToCreate . $hint;
				$what = "the fence table $table was not found"
					. ($this->isRequired ? '' : '. You only need it for fenced writes and once()');
				return [[$this->isRequired ? 'problem' : 'hint', 'missing', $what, $remedy]];
			}
			$isHidden = $results !== [] && $problem instanceof PDOException && $dialect->isFailedAssertion($problem);
			$why = $isHidden ? 'row-level security hides newly inserted rows' : $problem->getMessage();
			return [...$results, ['problem', 'unusable', "$table: $why", 'see docs/operations/database.md']];
		}
	}

	/** @return list<Result> */
	private function proxy(PDO $pdo, Dialect $dialect): array
	{
		// Also ask for Pgpool-II's setting, because the proxy may choose the primary for this session and a replica for
		// the next. Without Pgpool-II, PostgreSQL logs that query as a harmless syntax error at PGPOOL.
		if (!$dialect->route($pdo)->readsReplica && !$dialect->isOnInProxy($pdo, 'load_balance_mode')) {
			return [];
		}
		[$severity, $what] = $dialect->isOnInProxy($pdo, 'statement_level_load_balance')
			? ['problem', Replica::CHANGES]
			: ['warning', 'a database proxy sends reads to a replica. Fenced jobs wait for the replica to catch up, '
				. 'but other code can read old data'];
		return [[$this->isRequired ? $severity : 'hint', 'replica', $what, Replica::REMEDY]];
	}

	/** @return list<Result> */
	private function endlessWaits(PDO $pdo, Dialect $dialect): array
	{
		if (!$this->isRequired || !$dialect instanceof PostgreSql || $dialect->limitsWaits($pdo)) {
			return [];
		}
		$what = 'this database user can wait for a locked row for hours, so one worker that hangs in a transaction '
			. 'can stop all the others';
		$remedy = 'if none of its transactions pauses for two minutes, run this as that user and restart your workers: '
			. "ALTER ROLE SESSION_USER SET idle_in_transaction_session_timeout = '2min'. If workers are already "
			. 'waiting, see "Finding an open transaction" in docs/troubleshooting.md';
		return [['hint', 'endless-wait', $what, $remedy]];
	}

	/** @return list<Result> */
	private static function marks(PDO $pdo, Dialect $dialect): array
	{
		$values = array_column(Unfinished::STORED, 'value');
		[$read, $marked] = $dialect->countChecks($pdo, IdRow::PREFIX, $values, self::IDS_TO_READ);
		$ids = $read === self::IDS_TO_READ ? "a sample of $read" : $read;
		$remedy = 'search your log for "once() has skipped the id", and inspect each ID that you find with the '
			. 'command redislock:once ID';
		$what = "once() has flagged $marked of $ids IDs as unfinished";
		return $marked === 0 ? [] : [['hint', 'marks', $what, $remedy]];
	}

	/** @return list<Result> */
	private static function ahead(PDO $pdo, Dialect $dialect, string $table): array
	{
		$future = time() * 1_000_000 + StaleFenceException::CLOCK_TOLERANCE;
		$raise = 'run this with the name of the lock: redislock raise-fence NAME';
		$results = [];
		$floor = (int) (Sql::rows($pdo, $dialect->select('', lock: false))[0][0] ?? 0);
		if ($floor > $future) {
			$what = "the clean-up of $table has run while a clock was ahead, so locks without a row can be rejected";
			$results[] = ['warning', 'ahead', $what, "if writes under a lock are rejected as stale, $raise $floor"];
		}
		$locks = $dialect->above($pdo, $future, self::LOCKS_TO_NAME + 1, except: IdRow::PREFIX);
		foreach (array_slice($locks, 0, self::LOCKS_TO_NAME) as [$resource, $fence]) {
			$what = sprintf(
				'the fencing token recorded for "%s" lies in the future. A clock is or was wrong, '
					. 'or the token was raised with raise-fence',
				IdText::printable(ltrim($resource, "\0")),
			);
			$results[] = ['warning', 'ahead', $what, "if writes under this lock are rejected as stale, $raise $fence"];
		}
		if (count($locks) > self::LOCKS_TO_NAME) {
			$remedy = "find them in $table with the condition fence > $future. Rows that begin with \""
				. IdRow::PREFIX . '" are not locks';
			$results[] = ['warning', 'ahead', 'the fencing tokens of more locks lie in the future', $remedy];
		}
		return $results;
	}

	/**
	 * Runs a search that reads many rows. Jobs only read single rows, so a timeout does not make the table unusable.
	 *
	 * @param Closure(): list<Result> $search
	 * @return list<Result>
	 */
	private static function withinTimeLimit(string $table, string $subject, Closure $search): array
	{
		try {
			return $search();
		} catch (PDOException $problem) {
			// PostgreSQL's statement_timeout, MariaDB's max_statement_time and MySQL's max_execution_time.
			$isTimeout = ($problem->errorInfo[0] ?? null) === '57014'
				|| in_array($problem->errorInfo[1] ?? null, [1969, 3024], true);
			if (!$isTimeout) {
				throw $problem;
			}
			$what = "$table works, but the search for $subject exceeded the database's time limit for a statement";
			$remedy = 'raise that limit only for doctor and for the clean-up, which also reads all rows. If they '
				. "connect directly to PostgreSQL, start them with PGOPTIONS='-c statement_timeout=10min'";
			return [['hint', 'timeout', $what, $remedy]];
		}
	}

	/**
	 * Tries the clean-up's statement on a row that does not exist. A refusal is only a hint, because another user may
	 * run the clean-up.
	 *
	 * @return list<Result>
	 */
	private static function deletion(PDO $pdo, Dialect $dialect, string $table): array
	{
		$dialect->begin($pdo);
		try {
			$dialect->delete($pdo, 'redislock-doctor:', 0);
			return [];
		} catch (PDOException $problem) {
			$what = "this database user cannot delete from $table, so its clean-up will fail: {$problem->getMessage()}";
			return [['hint', 'no-delete', $what, "grant it DELETE on $table, unless another user runs the clean-up"]];
		} finally {
			$dialect->rollBack($pdo);
		}
	}

	/** Writes a test row and rolls it back. This checks the table's columns, key and engine, and the user's rights. */
	private static function probe(PDO $pdo, Dialect $dialect): void
	{
		$resource = 'redislock-doctor:' . bin2hex(random_bytes(8));
		$rows = static fn (): int => count(Sql::rows($pdo, $dialect->select($resource, lock: false)));
		$dialect->begin($pdo);
		try {
			Sql::run($pdo, $dialect->upsert($resource, 1));
			Sql::run($pdo, $dialect->upsert($resource, Limits::MAX_FENCE));
			Sql::run($pdo, $dialect->assertion($resource, '= ' . Limits::MAX_FENCE, lock: true));
			$written = $rows();
		} finally {
			$dialect->rollBack($pdo);
		}
		if ($rows() > 0) {
			$dialect->delete($pdo, $resource, PHP_INT_MAX);
			throw new RuntimeException('its storage engine does not support transactions');
		}
		if ($written !== 1) {
			throw new RuntimeException('the "resource" column must be its primary key');
		}
	}
}
