<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Databases;

use Closure;
use PDO;
use PDOException;
use PDOStatement;
use RedisLock\Pdo\Schema;
use RedisLock\Tests\Transactions\WatchedPdo;
use RuntimeException;
use WeakReference;

/**
 * The tables, and everybody who uses them beside the worker: the successor, a rival with another lock, and the
 * observer. They send SQL of their own, so a fault in redislock cannot change what they do or see.
 */
abstract class Database
{
	public const LOCK = 'account';

	/** What stands before a table's name in the default schema, and in the tenant's. */
	protected const SCHEMAS = [''];

	protected const FOREIGN_KEY = 'FOREIGN KEY (counter) REFERENCES counters (id) DEFERRABLE INITIALLY DEFERRED';

	/** The successor's and the observer's. */
	protected PDO $observer;

	private PDO $rival;

	private PDOStatement $allRows;

	/** @var array<int, WeakReference<PDO>> the worker's connections, by the server's number */
	protected array $sessions = [];

	public function __construct(public readonly string $name, public readonly string $driver, protected string $dsn)
	{
		$this->observer = new PDO($dsn);
		$this->createSchemas();
		foreach (static::SCHEMAS as $schema) {
			$this->observer->exec("CREATE TABLE {$schema}marks (mark VARCHAR(20), " . static::ID_COLUMN . ')');
			$this->observer->exec("CREATE TABLE {$schema}done (id VARCHAR(20) PRIMARY KEY)");
			Schema::create($this->observer, "{$schema}redislock_fences");
		}
		$this->observer->exec("CREATE TABLE {$this->counters()} (id INT PRIMARY KEY, n INT)");
		$rows = array_map(static fn (int $id): string => "($id, 0)", range(0, 60));
		$this->observer->exec("INSERT INTO {$this->counters()} VALUES " . implode(', ', $rows));
		$this->observer->exec("CREATE TABLE {$this->orphans()} (counter INT, " . static::FOREIGN_KEY . ')');
		$this->finishTables();
		$this->rival = new PDO($dsn);
		$this->setUp($this->observer);
		$this->setUp($this->rival);
		$queries = [];
		foreach (static::SCHEMAS as $number => $schema) {
			$queries[] = "SELECT $number, mark, {$this->bytes('')} FROM {$schema}marks";
			$queries[] = "SELECT $number, NULL, resource FROM {$schema}redislock_fences";
		}
		$union = implode(' UNION ALL ', $queries);
		$this->allRows = $this->observer->prepare($union, [PDO::ATTR_EMULATE_PREPARES => false]);
	}

	public static function named(string $name): self
	{
		return match ($name) {
			'pgsql' => new PostgreSql($name, 'pgsql', getenv('REDISLOCK_PGSQL_DSN')),
			'mariadb', 'mysql' => new MySql($name, 'mysql', getenv('REDISLOCK_MYSQL_DSN')),
			'sqlite' => new Sqlite($name, 'sqlite', 'sqlite:' . tempnam(getenv('REDISLOCK_DATABASE_FOLDER'), 'db')),
		};
	}

	/** @return list<string> the kinds of steps that the program of this seed must not have */
	abstract public function lacks(int $seed): array;

	/** A query for the settings of a session that a job or the fence may change. */
	abstract public function settings(): string;

	abstract public function insertUnlessPresent(string $table, string $values): string;

	abstract protected function createSchemas(): void;

	/**
	 * Makes a session wait for locks as briefly as the server allows.
	 *
	 * @return int|null the server's number for it
	 */
	abstract protected function setUp(PDO $pdo): ?int;

	abstract protected function bytes(string $text): string;

	protected function finishTables(): void
	{
	}

	protected function isAlive(int $session): bool
	{
		return false;
	}

	protected function endSession(int $session): void
	{
	}

	/** Whether the worker's transaction can no longer commit, although the client may still count it. */
	public function isAborted(): bool
	{
		return false;
	}

	/** Rows to wait for. There is one such table for all schemas. */
	public function counters(): string
	{
		return static::SCHEMAS[0] . 'counters';
	}

	/** @param int $id what lastInsertId() then returns, unless the database chooses that itself */
	public function insertion(string $mark, int $id): string
	{
		return "INSERT INTO marks VALUES ('$mark', $id)";
	}

	/** A write that fails. */
	public function duplicate(): string
	{
		return "INSERT INTO {$this->counters()} VALUES (0, 0)";
	}

	/** A write that violates a foreign key. MySQL refuses it at once, and the others refuse its commit. */
	public function orphan(): string
	{
		return "INSERT INTO {$this->orphans()} VALUES (-1)";
	}

	/** Ends what Sqlite::beginReading() has begun. */
	public function endReading(): void
	{
	}

	/** Whether the worker still has a transaction whose commit has failed. Ask when it should have none. */
	public function hasRefusedCommit(): bool
	{
		return false;
	}

	protected function orphans(): string
	{
		return static::SCHEMAS[0] . 'orphans';
	}

	/** A new connection for the worker. */
	public function connect(): PDO
	{
		[$watcher, WatchedPdo::$watcher] = [WatchedPdo::$watcher, null];
		$pdo = new WatchedPdo($this->dsn);
		$session = $this->setUp($pdo);
		if ($session !== null) {
			$this->sessions[$session] = WeakReference::create($pdo);
		}
		WatchedPdo::$watcher = $watcher;
		return $pdo;
	}

	/** Ends the worker's sessions behind its back. */
	public function kill(): void
	{
		array_map($this->endSession(...), array_keys($this->sessions));
		$this->awaitEnd(array_keys($this->sessions));
	}

	/** The server frees the locks of a closed connection a little later. No result may depend on when. */
	public function awaitClosed(): void
	{
		$this->awaitEnd(array_keys(array_filter($this->sessions, static fn ($pdo): bool => $pdo->get() === null)));
	}

	public function clear(): void
	{
		$delete = static fn (string $schema): string =>
			"DELETE FROM {$schema}marks; DELETE FROM {$schema}done; DELETE FROM {$schema}redislock_fences";
		$this->observer->exec('BEGIN; ' . implode('; ', array_map($delete, static::SCHEMAS)) . '; COMMIT');
	}

	/** @return array{list<string>, list<string>} the committed marks, and the id of each committed row of once() */
	public function committed(): array
	{
		$idOf = array_combine(array_map(self::keyOf(...), ['a', 'b', 'c']), ['a', 'b', 'c']);
		[$marks, $ids] = [[], []];
		$this->allRows->execute();
		foreach ($this->allRows->fetchAll(PDO::FETCH_NUM) as [$schema, $mark, $key]) {
			$key = is_resource($key) ? stream_get_contents($key) : $key;
			if ($mark !== null) {
				$marks[] = $schema === 0 ? $mark : "$mark@tenant";
			} elseif (isset($idOf[$key])) {
				$ids[] = $idOf[$key];
			}
		}
		sort($marks, SORT_NATURAL);
		sort($ids);
		return [$marks, $ids];
	}

	/**
	 * The next holder of the lock claims in every schema.
	 *
	 * @param bool $thenCleanUp a clean-up then deletes its rows, so that only the floor refuses the old holder
	 * @return bool false: it would have to wait
	 */
	public function overtake(bool $thenCleanUp): bool
	{
		$fence = (int) (microtime(true) * 1e6);
		$statements = [];
		foreach (static::SCHEMAS as $schema) {
			$table = "{$schema}redislock_fences";
			array_push($statements, ...$this->raise($table, self::LOCK, $fence));
			if ($thenCleanUp) {
				array_push($statements, ...$this->raise($table, '', $fence));
				$statements[] = "DELETE FROM $table WHERE resource = {$this->bytes(self::LOCK)}";
			}
		}
		return $this->attempt($this->observer, [...$statements, 'COMMIT']);
	}

	/** @return bool whether the rival has committed the id, and so has done its work */
	public function rivalRecords(string $id): bool
	{
		return $this->attempt($this->rival, [...$this->insertionOf($id), 'COMMIT']);
	}

	/** @param Closure(bool): void $work is told whether the rival has inserted the id. It never commits that */
	public function whileRivalHoldsId(string $id, Closure $work): void
	{
		$this->whileRivalHolds($this->insertionOf($id), $work);
	}

	/** @param Closure(bool): void $work is told whether the rival has locked the counter 3 */
	public function whileRivalHoldsRow(Closure $work): void
	{
		$this->whileRivalHolds(["UPDATE {$this->counters()} SET n = n + 1 WHERE id = 3"], $work);
	}

	/** @return list<string> */
	protected function raise(string $table, string $resource, int $fence): array
	{
		return ["INSERT INTO $table VALUES ({$this->bytes($resource)}, $fence, 1)"
			. " ON CONFLICT (resource) DO UPDATE SET fence = $fence"];
	}

	/** @return list<string> */
	protected function insertionOf(string $id): array
	{
		$schema = static::SCHEMAS[0];
		return [
			"INSERT INTO {$schema}done VALUES ('$id')",
			"INSERT INTO {$schema}redislock_fences VALUES ({$this->bytes(self::keyOf($id))}, 1, 1)",
		];
	}

	/** The stored form of an id, as docs/internals/keys.md has it. */
	protected static function keyOf(string $id): string
	{
		return '}:redislock:once:' . hash('sha256', ":$id");
	}

	protected static function await(Closure $isReached, string $what): void
	{
		for ([$end, $pause] = [time() + 60, 200]; !$isReached(); $pause = min(2 * $pause, 20_000)) {
			if (time() > $end) {
				throw new RuntimeException("Waited in vain for $what");
			}
			usleep($pause);
		}
	}

	/** @param list<int> $sessions */
	private function awaitEnd(array $sessions): void
	{
		foreach ($sessions as $session) {
			self::await(fn (): bool => !$this->isAlive($session), 'the end of a session');
			unset($this->sessions[$session]);
		}
	}

	/** @param list<string> $statements */
	private function whileRivalHolds(array $statements, Closure $work): void
	{
		$holds = $this->attempt($this->rival, $statements);
		try {
			$work($holds);
		} finally {
			if ($holds) {
				$this->rival->exec('ROLLBACK');
			}
		}
	}

	/**
	 * @param list<string> $statements
	 * @return bool false: a row was locked or was there already, and the transaction is rolled back
	 */
	private function attempt(PDO $pdo, array $statements): bool
	{
		try {
			$pdo->exec('BEGIN; ' . implode('; ', $statements));
			return true;
		} catch (PDOException $problem) {
			if (preg_match('/lock|duplicate|unique/i', str_replace('redislock', '', $problem->getMessage())) !== 1) {
				throw $problem;
			}
			$pdo->exec('ROLLBACK');
			return false;
		}
	}
}
