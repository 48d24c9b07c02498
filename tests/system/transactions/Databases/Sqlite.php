<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Databases;

use Closure;
use PDO;
use PDOException;
use PDOStatement;
use RedisLock\Tests\Transactions\WatchedPdo;
use WeakReference;

final class Sqlite extends Database
{
	public const FOREIGN_KEYS_OFF = 'PRAGMA foreign_keys = OFF';

	public const FOREIGN_KEYS_ON = 'PRAGMA foreign_keys = ON';

	protected const ID_COLUMN = 'id INTEGER PRIMARY KEY';

	/** @var WeakReference<WatchedPdo>|null */
	private ?WeakReference $worker = null;

	private PDO $reader;

	private ?PDOStatement $reading = null;

	public function lacks(int $seed): array
	{
		return ['deadlock', 'kill', 'readOnly', 'thenReadOnly', 'asRole', 'inTenant'];
	}

	public function settings(): string
	{
		return 'SELECT * FROM pragma_busy_timeout, pragma_foreign_keys';
	}

	public function insertUnlessPresent(string $table, string $values): string
	{
		return "INSERT OR IGNORE INTO $table VALUES ($values)";
	}

	/**
	 * Makes the worker's commit busy. No reader can do that in WAL mode, so this uses an attached file without it.
	 *
	 * @param Closure(string): int $write sends a statement of the worker
	 */
	public function beginReading(Closure $write): void
	{
		$write('UPDATE side.pages SET n = n + 1');
		$this->reading = $this->reader->query('SELECT n FROM pages');
	}

	public function endReading(): void
	{
		$this->reading = null;
	}

	public function hasRefusedCommit(): bool
	{
		return $this->worker?->get()?->hasRefusedCommit() ?? false;
	}

	/** There is no server to end the session, and an exception in a cycle may keep it open. So free its locks. */
	public function kill(): void
	{
		try {
			$this->worker?->get()?->exec('ROLLBACK');
		} catch (PDOException) {
			// It had no transaction.
		}
	}

	public function connect(): PDO
	{
		$pdo = parent::connect();
		$this->worker = WeakReference::create($pdo);
		return $pdo;
	}

	protected function createSchemas(): void
	{
		$this->observer->exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
		$this->reader = new PDO("$this->dsn-side");
		$this->reader->exec('CREATE TABLE pages (n INT); INSERT INTO pages VALUES (0)');
	}

	protected function setUp(PDO $pdo): ?int
	{
		$pdo->exec('PRAGMA synchronous = OFF; PRAGMA busy_timeout = 0; PRAGMA foreign_keys = ON');
		if ($pdo instanceof WatchedPdo) {
			$file = $pdo->quote(substr("$this->dsn-side", strlen('sqlite:')));
			$pdo->exec("ATTACH $file AS side; PRAGMA side.synchronous = OFF; PRAGMA side.journal_mode = MEMORY");
		}
		return null;
	}

	protected function bytes(string $text): string
	{
		return "x'" . bin2hex($text) . "'";
	}
}
