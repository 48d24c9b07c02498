<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Databases;

use Closure;
use PDO;
use PgSql\Connection;

final class PostgreSql extends Database
{
	public const ENTER_TENANT = 'SET search_path TO tenant';

	public const LEAVE_TENANT = 'RESET search_path';

	public const LEAVE_ROLE = 'RESET ROLE';

	public const FOREIGN_KEYS_OFF = 'SET session_replication_role = replica';

	public const FOREIGN_KEYS_ON = 'RESET session_replication_role';

	protected const ID_COLUMN = 'id BIGINT';

	protected const SCHEMAS = ['public.', 'tenant.'];

	/** PDO cannot send a statement without waiting for its answer. */
	private Connection $waiter;

	private int $clearings = 0;

	public function lacks(int $seed): array
	{
		return ['reader'];
	}

	public function settings(): string
	{
		return "SELECT current_user, current_setting('search_path'), current_setting('transaction_read_only'),"
			. " current_setting('idle_in_transaction_session_timeout')";
	}

	public function insertUnlessPresent(string $table, string $values): string
	{
		return "INSERT INTO $table VALUES ($values) ON CONFLICT DO NOTHING";
	}

	public function insertion(string $mark, int $id): string
	{
		// lastInsertId() only knows the sequences that nextval() has used.
		return "INSERT INTO marks VALUES ('$mark', nextval('public.ids') + setval('public.ids', $id + 1))";
	}

	public function isAborted(): bool
	{
		$session = array_key_last($this->sessions) ?? 0;
		$state = $this->observer->query("SELECT state FROM pg_stat_get_activity($session)")->fetchColumn();
		return $state !== 'idle in transaction';
	}

	public function clear(): void
	{
		parent::clear();
		if (++$this->clearings % 500 === 0) {
			$this->observer->exec('VACUUM ' . implode(', ', $this->tables()));
		}
	}

	/** @param Closure(string): void $write sends a statement of the worker, whose transaction has the counter 1 */
	public function deadlock(Closure $write): void
	{
		pg_query($this->waiter, 'BEGIN; UPDATE counters SET n = n + 1 WHERE id = 2');
		pg_send_query($this->waiter, 'UPDATE counters SET n = n + 1 WHERE id = 1');
		$blockers = 'SELECT cardinality(pg_blocking_pids(' . pg_get_pid($this->waiter) . '))';
		$waits = fn (): bool => $this->observer->query($blockers)->fetchColumn() > 0;
		self::await(fn (): bool => !pg_connection_busy($this->waiter) || $waits(), 'the rival');
		try {
			if (pg_connection_busy($this->waiter)) {
				$write("UPDATE public.counters SET n = 0 WHERE id = 2 AND set_config('lock_timeout', '0', true) = '0'");
			}
		} finally {
			if ($waits()) {
				pg_cancel_query($this->waiter);
			}
			while (pg_get_result($this->waiter) !== false) {
				continue;
			}
			pg_query($this->waiter, 'ROLLBACK');
		}
	}

	protected function createSchemas(): void
	{
		// One round trip for each query, and not three.
		$this->observer->setAttribute(PDO::ATTR_EMULATE_PREPARES, true);
		$this->observer->exec('SET client_min_messages = error; DROP SCHEMA IF EXISTS public, tenant CASCADE;'
			. ' DROP ROLE IF EXISTS clerk, manager; CREATE SCHEMA public; CREATE SCHEMA tenant');
		// The errors are wanted, and their log would cost more than they do.
		$this->observer->exec("ALTER ROLE CURRENT_USER SET log_min_messages = 'panic'");
		$this->waiter = pg_connect(strtr(substr($this->dsn, strlen('pgsql:')), ';', ' '));
		// The session that looks for the deadlock is its victim.
		pg_query($this->waiter, "SET deadlock_timeout = '1h'");
	}

	protected function finishTables(): void
	{
		$tables = implode(', ', $this->tables());
		$this->observer->exec(<<<SQL
			CREATE ROLE clerk; CREATE ROLE manager;
			CREATE SEQUENCE public.ids; GRANT ALL ON public.ids TO clerk, manager;
			GRANT USAGE ON SCHEMA public, tenant TO clerk, manager;
			GRANT ALL ON $tables TO clerk, manager;
			REVOKE ALL ON public.redislock_fences, tenant.redislock_fences FROM clerk
			SQL);
		foreach ($this->tables() as $table) {
			// Its locks would cause timeouts that no program has asked for.
			$this->observer->exec("ALTER TABLE $table SET (autovacuum_enabled = false)");
		}
	}

	protected function setUp(PDO $pdo): int
	{
		$pdo->exec('SET lock_timeout = 1; SET deadlock_timeout = 1');
		return $pdo->query('SELECT pg_backend_pid()')->fetchColumn();
	}

	protected function bytes(string $text): string
	{
		return "'\\x" . bin2hex($text) . "'::bytea";
	}

	protected function isAlive(int $session): bool
	{
		return $this->observer->query("SELECT COUNT(*) FROM pg_stat_get_activity($session)")->fetchColumn() > 0;
	}

	protected function endSession(int $session): void
	{
		$this->observer->exec("SELECT pg_terminate_backend($session)");
	}

	/** @return list<string> */
	private function tables(): array
	{
		$tables = [$this->counters(), $this->orphans()];
		foreach (self::SCHEMAS as $schema) {
			array_push($tables, "{$schema}marks", "{$schema}done", "{$schema}redislock_fences");
		}
		return $tables;
	}
}
