<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use RedisLock\Pdo\Dialect\Sql;

/**
 * A text with several statements. Most are wrapped in a transaction like any other write. This class recognizes those
 * that a transaction would change, and finds the place for the check in those that commit by themselves.
 *
 * @internal
 */
final class Script
{
	/** What MySQL refuses to set inside a transaction. A name with a single @ is a variable of the application's. */
	private const MYSQL_SETTINGS = <<<'REGEX'
		~ ^set \s+ transaction \b
		| ^set \b .* (?: (?<![^@]@) \b (?:sql_log_bin | binlog_format | gtid_\w+ | wsrep_on | skip_replication)
			| @@(?:tx|transaction)_(?:isolation|read_only) ) \s* :?= ~xs
		REGEX;

	/** The check cannot lock its row in a READ ONLY transaction, and a full rollback may have undone the claim. */
	private const FORBIDS_CHECK = '/^(begin|start|set)\b.*read[\s_]+only\b|^(rollback|abort)\b(?!.*\bto\b)/s';

	/** These may take the fence table away, as the reset of a demo database does. */
	private const DROPS_SCHEMA = '/^(drop|alter)\s+(schema|database|owned)\b/';

	/** PostgreSQL's statements that must come before the transaction's snapshot, which the check takes. */
	private const NEEDS_NO_SNAPSHOT = '/^(begin|start)\b.*\b(isolation|deferrable|read)\b|^lock\b'
		. '|^set\s+(session\s+|local\s+)?transaction(_isolation|_deferrable)?\b/s';

	public function __construct(private readonly Statement $statement, private readonly RawConnection $raw)
	{
	}

	/** Whether it changes a setting that a transaction would refuse to change, or would silently leave as it is. */
	public function needsAutocommit(): bool
	{
		return match ($this->raw->driver) {
			'mysql' => $this->statement->matches(self::MYSQL_SETTINGS),
			'sqlite' => $this->statement->matches('/^pragma\b.*\b(synchronous\s*[=(]|wal_checkpoint\b)/s')
				|| $this->changesPragma('foreign_keys')
				|| $this->changesPragma('journal_mode'),
			default => false,
		};
	}

	/**
	 * Returns the offset at which a check belongs to the script's own transaction, or null if there is no such place.
	 *
	 * @param string $table the name of the fence table, which a dump may restore
	 */
	public function placeOfCheck(string $table): ?int
	{
		$script = $this->statement;
		if (!$script->mayCommit() || $script->isAmbiguous || $script->matches(self::FORBIDS_CHECK)) {
			return null;
		}
		$mayChangeTable = $script->matches(self::DROPS_SCHEMA) || stripos($script->text->sql, $table) !== false;
		if (!$mayChangeTable && !$script->hindersCheck()) {
			return $this->lastCommit();
		}
		// Only check first on PostgreSQL. Elsewhere, a script that fails would keep the fence row locked.
		return $this->raw->driver === 'pgsql' ? $this->firstQuery() : null;
	}

	/** Many scripts set the value that the connection has already. Those can keep their transaction. */
	private function changesPragma(string $name): bool
	{
		$sets = "/^pragma\\b.*\\b$name\\s*[=(]\\s*+";
		if (!$this->statement->matches("$sets/s")) {
			return false;
		}
		$value = (string) Sql::rows($this->raw->pdo(), "PRAGMA $name")[0][0];
		$same = ['0' => 'off|0|false|no', '1' => 'on|1|true|yes'][$value] ?? $value;
		return $this->statement->matches("$sets(?!($same)\\b)/s");
	}

	/** Skips a COMMIT in the body of a procedure, which an END follows. The check must never be stored there. */
	private function lastCommit(): ?int
	{
		// END also means COMMIT, unless it may close the body of a trigger or a function.
		$mayHaveBody = $this->raw->driver === 'mysql' || $this->statement->matches('/.\bbegin\b/s');
		$commit = $mayHaveBody ? '/^commit\b(?!\s+prepared)/' : '/^(commit|end)\b(?!\s+prepared)/';
		$place = null;
		foreach ($this->statement->text->statements() as $offset => $keywords) {
			if (preg_match($commit, $keywords) === 1) {
				$place = $offset;
			} elseif (preg_match('/\bend\b/', $keywords) !== 0) {
				$place = null;
			}
		}
		return $place;
	}

	/** PostgreSQL runs a text in one transaction until its first COMMIT, even the statements before a BEGIN. */
	private function firstQuery(): ?int
	{
		$place = null;
		foreach ($this->statement->text->statements() as $offset => $keywords) {
			if (preg_match(self::NEEDS_NO_SNAPSHOT, $keywords) === 0) {
				$place ??= $offset;
			} elseif ($place !== null) {
				return null;
			}
		}
		return $place;
	}
}
