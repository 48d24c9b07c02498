<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Databases;

use Closure;
use mysqli;
use mysqli_sql_exception;
use PDO;
use PDOException;

/** MariaDB and MySQL. */
final class MySql extends Database
{
	public const ENTER_TENANT = 'USE tenant';

	public const LEAVE_TENANT = 'USE redislock';

	public const LEAVE_ROLE = 'SET ROLE NONE';

	public const FOREIGN_KEYS_OFF = 'SET foreign_key_checks = 0';

	public const FOREIGN_KEYS_ON = 'SET foreign_key_checks = 1';

	protected const ID_COLUMN = 'id BIGINT AUTO_INCREMENT, KEY (id)';

	protected const FOREIGN_KEY = 'FOREIGN KEY (counter) REFERENCES counters (id)';

	protected const SCHEMAS = ['redislock.', 'tenant.'];

	private const UNKNOWN_SESSION = 1094;

	/** PDO cannot send a statement without waiting for its answer. */
	private mysqli $waiter;

	public function lacks(int $seed): array
	{
		// MySQL's shortest lock timeout is a whole second.
		$mayWait = $this->name === 'mariadb' || $seed % 50 === 0;
		return ['thenReadOnly', 'reader', ...($mayWait ? [] : ['lockTimeout', 'contestedOnce'])];
	}

	public function settings(): string
	{
		return 'SELECT CURRENT_ROLE(), DATABASE(), @@wait_timeout, @@autocommit, @@foreign_key_checks';
	}

	public function insertUnlessPresent(string $table, string $values): string
	{
		return "INSERT IGNORE INTO $table VALUES ($values)";
	}

	/** @param Closure(string): void $write sends a statement of the worker, whose transaction has the counter 1 */
	public function deadlock(Closure $write): void
	{
		// The victim is the transaction that has changed fewer rows.
		$this->waiter->query('BEGIN');
		// Force the index, because MySQL scans a table that has no statistics yet, and would wait for the counter 1.
		$this->waiter->query('UPDATE counters FORCE INDEX (PRIMARY) SET n = n + 1 WHERE id >= 4');
		$this->waiter->query('UPDATE counters SET n = n + 1 WHERE id = 2');
		$this->waiter->query('UPDATE counters SET n = n + 1 WHERE id = 1', MYSQLI_ASYNC);
		self::await(fn (): bool => $this->hasAnswer() || $this->somebodyWaits(), 'the rival');
		try {
			if (!$this->hasAnswer()) {
				$patiently = $this->name === 'mariadb' ? 'SET STATEMENT innodb_lock_wait_timeout = 60 FOR ' : '';
				$write("{$patiently}UPDATE redislock.counters SET n = 0 WHERE id = 2");
			}
		} finally {
			$this->endWaiter();
		}
	}

	protected function createSchemas(): void
	{
		$this->observer->exec('DROP DATABASE IF EXISTS tenant; DROP DATABASE redislock; CREATE DATABASE tenant;'
			. ' CREATE DATABASE redislock; USE redislock');
		$this->observer->exec('CREATE ROLE IF NOT EXISTS clerk, manager; GRANT clerk TO root@localhost;'
			. ' GRANT manager TO root@localhost');
		$this->connectWaiter();
	}

	protected function setUp(PDO $pdo): int
	{
		$pdo->exec('SET innodb_lock_wait_timeout = 0');
		return $pdo->query('SELECT CONNECTION_ID()')->fetchColumn();
	}

	protected function bytes(string $text): string
	{
		return "x'" . bin2hex($text) . "'";
	}

	protected function raise(string $table, string $resource, int $fence): array
	{
		return [
			$this->failIfLocked($table, "resource = {$this->bytes($resource)}"),
			"INSERT INTO $table VALUES ({$this->bytes($resource)}, $fence, 1) ON DUPLICATE KEY UPDATE fence = $fence",
		];
	}

	protected function insertionOf(string $id): array
	{
		return [
			$this->failIfLocked('done', "id = '$id'"),
			$this->failIfLocked('redislock_fences', "resource = {$this->bytes(self::keyOf($id))}"),
			...parent::insertionOf($id),
		];
	}

	protected function isAlive(int $session): bool
	{
		return in_array($session, $this->observer->query('SHOW PROCESSLIST')->fetchAll(PDO::FETCH_COLUMN), true);
	}

	protected function endSession(int $session): void
	{
		try {
			$this->observer->exec("KILL $session");
		} catch (PDOException $problem) {
			if ($problem->errorInfo[1] !== self::UNKNOWN_SESSION) {
				throw $problem;
			}
		}
	}

	/** Saves the second that MySQL would wait. */
	private function failIfLocked(string $table, string $condition): string
	{
		return "SELECT COUNT(*) INTO @count FROM $table WHERE $condition FOR UPDATE NOWAIT";
	}

	private function connectWaiter(): void
	{
		preg_match('/unix_socket=([^;]+)/', $this->dsn, $match);
		$this->waiter = new mysqli('localhost', 'root', '', 'redislock', socket: $match[1]);
	}

	private function hasAnswer(): bool
	{
		$read = $failed = $rejected = [$this->waiter];
		return mysqli::poll($read, $failed, $rejected, 0) > 0;
	}

	private function somebodyWaits(): bool
	{
		$query = $this->name === 'mysql'
			? 'SELECT COUNT(*) FROM performance_schema.data_lock_waits'
			: "SELECT count FROM information_schema.innodb_metrics WHERE name = 'lock_row_lock_current_waits'";
		return $this->observer->query($query)->fetchColumn() > 0;
	}

	/** The waiter may still wait, if the worker's statement was refused before it was sent. */
	private function endWaiter(): void
	{
		$session = $this->waiter->thread_id;
		$this->endSession($session);
		try {
			$this->waiter->reap_async_query();
		} catch (mysqli_sql_exception) {
			// It was still waiting.
		}
		self::await(fn (): bool => !$this->isAlive($session), 'the end of the rival');
		$this->connectWaiter();
	}
}
