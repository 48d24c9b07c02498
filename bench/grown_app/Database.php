<?php

declare(strict_types=1);

namespace RedisLock\Bench\Grown;

use Closure;
use PDO;
use PDOStatement;
use RuntimeException;

/** The application's database, as its administrator sees it. The application itself connects through the relay. */
final class Database
{
	public const NAME = 'grown';

	public const ORDERS = 2_900;

	public const ENTRIES = 20_000;

	private const TABLES = 1_730;

	private const VIEWS = 430;

	private const FUNCTIONS = 610;

	private const SNOOZED_JOBS = 7_300;

	private const FENCE_ROWS = 4_100;

	public readonly string $user;

	public readonly string $socket;

	public readonly string $relaySocket;

	public readonly string $relayCounts;

	private readonly string $dsn;

	/** It is not connected to the application's database, whose counters it would raise. */
	private readonly PDO $watcher;

	private int $scale = 0;

	private ?string $pidFile = null;

	public function __construct(public readonly string $driver)
	{
		$this->dsn = (string) getenv('REDISLOCK_' . strtoupper($driver) . '_DSN');
		$this->watcher = new PDO($this->dsn);
		if (preg_match('/(?:host|unix_socket)=([^;]+).*user=(\w+)/', $this->dsn, $match) !== 1) {
			throw new RuntimeException("The DSN has no socket: $this->dsn");
		}
		$this->user = $match[2];
		$this->socket = $driver === 'pgsql' ? "$match[1]/.s.PGSQL.5432" : $match[1];
		$this->relaySocket = getenv('BENCH_FOLDER') . '/' . basename($this->socket);
		$this->relayCounts = getenv('BENCH_FOLDER') . "/$driver.counts";
	}

	/** Connects as the application does. */
	public function connect(): PDO
	{
		$place = $this->driver === 'pgsql' ? 'host=' . dirname($this->relaySocket) : "unix_socket=$this->relaySocket";
		return new PDO("$this->driver:$place;dbname=" . self::NAME, $this->user);
	}

	/** @param Closure(PDO): mixed $createFenceTable */
	public function create(Closure $createFenceTable): void
	{
		$this->watcher->exec('CREATE DATABASE ' . self::NAME);
		$pdo = $this->connect();
		$createFenceTable($pdo);
		$id = $this->driver === 'pgsql' ? 'BIGSERIAL' : 'BIGINT AUTO_INCREMENT';
		$pdo->exec("CREATE TABLE jobs (id $id PRIMARY KEY, queue VARCHAR(99), payload TEXT, attempts INT,
			reserved_at INT, available_at INT, created_at INT)");
		$pdo->exec('CREATE INDEX jobs_queue ON jobs (queue)');
		$pdo->exec('CREATE TABLE orders (id INT PRIMARY KEY, cents INT)');
		$pdo->exec('CREATE TABLE counters (id INT PRIMARY KEY, n INT)');
		$pdo->exec('INSERT INTO counters VALUES (1, 0)');
		$pdo->exec('CREATE TABLE items (id INT PRIMARY KEY, order_id INT, cents INT)');
		$pdo->exec('CREATE INDEX items_order ON items (order_id)');
		$pdo->exec('INSERT INTO orders SELECT seq, 0 FROM ' . $this->numbers(self::ORDERS));
		$pdo->exec('INSERT INTO items SELECT id, id, 1 FROM orders');
		$pdo->exec('CREATE TABLE entries (id INT PRIMARY KEY, cents INT, name CHAR(32), created_at TIMESTAMP)');
		$pdo->exec("INSERT INTO entries SELECT seq, seq, MD5(CONCAT('', seq)), NOW() FROM "
			. $this->numbers(self::ENTRIES));
	}

	/** Adds what the measured work never uses, until there is that many times the basic amount of it. */
	public function growTo(int $scale): void
	{
		$pdo = $this->connect();
		$isMySql = $this->driver === 'mysql';
		$table = $isMySql ? 'ENGINE = MEMORY' : '';
		$body = $isMySql ? 'DETERMINISTIC RETURN 2 * a' : "LANGUAGE sql AS 'SELECT 2 * a'";
		$objects = [
			"CREATE TABLE table_%d (id INT) $table" => self::TABLES,
			'CREATE VIEW view_%d AS SELECT id FROM orders' => self::VIEWS,
			"CREATE FUNCTION function_%d(a INT) RETURNS INT $body" => self::FUNCTIONS,
		];
		if ($isMySql) {
			$pdo->exec('SET GLOBAL sync_frm = OFF');
		}
		foreach ($objects as $sql => $count) {
			foreach (range($this->scale * $count + 1, $scale * $count) as $number) {
				$pdo->exec(sprintf($sql, $number));
			}
		}
		$added = $scale - $this->scale;
		$due = time() + 40_000;
		$payload = json_encode(['data' => str_repeat('x', 700), 'redislock_parked' => md5('another lock') . ':1']);
		$pdo->exec('INSERT INTO jobs (queue, payload, attempts, available_at, created_at) '
			. "SELECT 'default', '$payload', 0, $due, 0 FROM " . $this->numbers($added * self::SNOOZED_JOBS));
		$name = "CONCAT('old:$scale:', seq)" . ($isMySql ? '' : '::bytea');
		$pdo->exec("INSERT INTO redislock_fences SELECT $name, 1, 1 FROM " . $this->numbers($added * self::FENCE_ROWS));
		$pdo->query($isMySql ? 'ANALYZE TABLE jobs, orders, items, redislock_fences' : 'ANALYZE');
		// PostgreSQL's next session rebuilds a cache that all later ones share.
		$this->connect();
		$this->scale = $scale;
	}

	/**
	 * Waits until the application has no session, because only then have the servers added up its rows.
	 *
	 * @return array<string, int> the totals so far. On MariaDB, opening a table or a view counts as a row
	 */
	public function totals(): array
	{
		$sessions = $this->driver === 'pgsql'
			? "SELECT COUNT(*) FROM pg_stat_activity WHERE datname = '" . self::NAME . "'"
			: "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE db = '" . self::NAME . "'";
		do {
			usleep(20_000);
			$counts = json_decode((string) file_get_contents($this->relayCounts), true);
		} while ($counts['open'] > 0 || $this->number($sessions) > 0);
		unset($counts['open']);
		return getenv('BENCH_COLD') ? $counts : $counts + ['rows' => $this->rows()];
	}

	/** @return array<string, float> the milliseconds so far of each process or thread that may serve the application */
	public function processorTimes(): array
	{
		if ($this->driver === 'pgsql') {
			$files = $this->query("SELECT '/proc/' || pid || '/schedstat' FROM pg_stat_activity WHERE datname = '"
				. self::NAME . "'")->fetchAll(PDO::FETCH_COLUMN);
		} else {
			$this->pidFile ??= (string) $this->query('SELECT @@pid_file')->fetchColumn();
			$files = glob('/proc/' . (int) file_get_contents($this->pidFile) . '/task/*/schedstat') ?: [];
		}
		// @: a thread may have ended meanwhile.
		$read = static fn (string $file): float => (int) @file_get_contents($file) / 1e6;
		return array_combine($files, array_map($read, $files));
	}

	private function rows(): int
	{
		if ($this->driver === 'pgsql') {
			return $this->number("SELECT tup_returned FROM pg_stat_database WHERE datname = '" . self::NAME . "'");
		}
		// The watcher's own reads are part of the global counters.
		$sum = 'SELECT SUM(VARIABLE_VALUE) FROM information_schema.%s_STATUS '
			. "WHERE VARIABLE_NAME LIKE 'HANDLER\\_READ%%' "
			. "OR VARIABLE_NAME IN ('OPENED_TABLE_DEFINITIONS', 'OPENED_VIEWS')";
		return $this->number(sprintf("SELECT ($sum) - ($sum)", 'GLOBAL', 'SESSION'));
	}

	private function number(string $sql): int
	{
		return (int) $this->query($sql)->fetchColumn();
	}

	private function query(string $sql): PDOStatement
	{
		return $this->watcher->query($sql) ?: throw new RuntimeException($sql);
	}

	private function numbers(int $count): string
	{
		return $this->driver === 'pgsql'
			? "generate_series(1, $count) seq"
			: "JSON_TABLE(CONCAT('[0', REPEAT(',0', $count - 1), ']'), '$[*]' COLUMNS (seq FOR ORDINALITY)) numbers";
	}
}
