<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Promise;

use Closure;
use PDO;
use PDOException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use Throwable;
use WeakReference;

/** Runs a program without a lock, as the holder, and as a stale job. A second connection sees what has committed. */
final class Trial
{
	/** As the manual says, PostgreSQL above READ COMMITTED and SQLite after a read may report a conflict instead. */
	private const REJECTIONS = '/StaleFenceException$|\[40001].*serialize|database is locked/s';

	/** The programs that have worked without a lock, and have therefore been compared. */
	public array $compared = [];

	private readonly PDO $judge;

	private readonly string $driver;

	/** @var list<string> those that only the programs with lookalikes write to */
	private array $tables;

	private bool $isTakenOver = false;

	private ?WeakReference $connection = null;

	public function __construct(private readonly Application $application, private readonly SetUp $setUp)
	{
		$this->judge = $application->judge();
		$this->driver = $this->judge->getAttribute(PDO::ATTR_DRIVER_NAME);
		$this->tables = array_map(fn ($name) => Programs::quote($name, $this->driver), Programs::LOOKALIKES);
		$this->dropTables();
		if ($this->driver === 'pgsql') {
			$this->judge->exec('CREATE SCHEMA audit');
			$this->tables[] = 'audit.log';
		}
		[$serial, $bytes] = match ($this->driver) {
			'pgsql' => ['SERIAL', 'BYTEA'],
			'mysql' => ['INT AUTO_INCREMENT', 'BLOB'],
			'sqlite' => ['INTEGER', 'BLOB'],
		};
		$this->judge->exec("CREATE TABLE items (id INT PRIMARY KEY, billed INT, note TEXT, data $bytes)");
		$this->judge->exec("CREATE TABLE notes (id $serial PRIMARY KEY, title TEXT)");
		array_map(fn ($table) => $this->judge->exec("CREATE TABLE $table (id INT)"), $this->tables);
	}

	public function dropTables(): void
	{
		$this->disconnect();
		if ($this->driver === 'pgsql') {
			$this->judge->exec('DROP SCHEMA IF EXISTS audit CASCADE');
		}
		foreach (['items', 'notes', ...$this->tables] as $table) {
			$this->judge->exec("DROP TABLE IF EXISTS $table");
		}
	}

	/** @return list<string> the broken promises */
	public function run(string $name, Closure $program, bool $mayBeRefused): array
	{
		$this->reset();
		$untouched = $this->committed();
		$control = $this->outcome($program, isFenced: false);
		$holder = $this->outcome($program, isFenced: true);
		$stale = $this->outcome($program, isFenced: true, isStale: true);
		$isRefused = $mayBeRefused && $holder['error'] === CannotFenceException::class
			&& $holder['rows'] === $untouched;
		$broken = [];
		if ($control['error'] === null && !$isRefused) {
			$this->compared[] = $name;
			foreach (array_keys($control) as $part) {
				if ($holder[$part] !== $control[$part]) {
					$broken[] = "the holder's $part: " . json_encode($holder[$part], JSON_INVALID_UTF8_SUBSTITUTE)
						. ' instead of ' . json_encode($control[$part], JSON_INVALID_UTF8_SUBSTITUTE);
				}
			}
			$hasWritten = $control['rows'] !== $untouched;
			// Without exceptions, the program itself ignores SQLite's conflict.
			$mayIgnore = $this->driver === 'sqlite' && isset($this->setUp->attributes['ERRMODE']);
			$isRejected = preg_match(self::REJECTIONS, (string) $stale['error']) === 1;
			if ($hasWritten && $this->isTakenOver && !$isRejected && !$mayIgnore) {
				$broken[] = 'the stale job has ended with ' . ($stale['error'] ?? 'success');
			}
		}
		if ($this->isTakenOver && $stale['rows'] !== $untouched) {
			$broken[] = 'the stale job has committed';
		}
		return array_map(static fn (string $what) => "$name: $what", $broken);
	}

	private function outcome(Closure $program, bool $isFenced, bool $isStale = false): array
	{
		$this->reset();
		$this->application->connect($this->setUp);
		$this->connection = WeakReference::create($this->application->pdo());
		$outcome = ['results' => null, 'error' => null, 'warnings' => []];
		set_error_handler(static function (int $level, string $message) use (&$outcome): bool {
			if ((error_reporting() & $level) !== 0) {
				$outcome['warnings'][] = $message;
			}
			return true;
		}, E_WARNING);
		$before = error_reporting(E_ALL);
		try {
			$pause = $isStale ? $this->takeOver(...) : static fn () => null;
			$job = fn () => [$program($this->application, $pause), $this->end()];
			$outcome['results'] = $this->application->runJob($job, $isFenced);
			$outcome['rows'] = $this->committed();
			// The worker's next job must find the connection as it would without a lock.
			$next = fn () => [$this->application->write("INSERT INTO notes (title) VALUES ('next')"), $this->end()];
			$this->application->runJob($next, isFenced: false);
		} catch (Throwable $problem) {
			$outcome['error'] = self::describe($problem);
		} finally {
			error_reporting($before);
			restore_error_handler();
		}
		unset($problem);
		$this->disconnect();
		return $outcome + ['rows' => $this->committed(), 'rows after the next job' => $this->committed()];
	}

	private function disconnect(): void
	{
		$this->application->disconnect();
		if ($this->connection?->get() !== null || $this->setUp->hasReplica) {
			// An exception can keep the connection and its row locks in a cycle.
			gc_collect_cycles();
		}
	}

	private function end(): void
	{
		if ($this->setUp->needsCommit) {
			$this->application->exec('COMMIT');
		}
	}

	/** A successor that would have to wait for the job's transaction does not take over. */
	private function takeOver(): void
	{
		try {
			if ($this->driver === 'sqlite') {
				$this->judge->exec('PRAGMA busy_timeout = 0');
			} else {
				$this->judge->query('SELECT * FROM redislock_fences FOR UPDATE NOWAIT')->fetchAll();
			}
			(new FenceGuard($this->judge))->claim('a', FenceGuard::MAX_FENCE);
			$this->isTakenOver = true;
		} catch (PDOException $problem) {
			if (!preg_match('/database is locked|wait timeout|NOWAIT|could not obtain lock/', $problem->getMessage())) {
				throw $problem;
			}
		}
	}

	private function reset(): void
	{
		$this->isTakenOver = false;
		$this->judge->beginTransaction();
		foreach (['items', 'notes', 'redislock_fences', ...$this->tables] as $table) {
			$this->judge->exec("DELETE FROM $table");
		}
		$rows = array_map(static fn (int $id) => "($id, 0, '', 'bytes $id')", range(1, 5));
		$this->judge->exec('INSERT INTO items VALUES ' . implode(', ', $rows));
		$this->judge->commit();
	}

	private function committed(): array
	{
		$counts = implode(', ', array_map(static fn (string $table) => "(SELECT COUNT(*) FROM $table)", $this->tables));
		$queries = ['SELECT id, billed, note FROM items ORDER BY 1', 'SELECT title FROM notes ORDER BY 1'];
		$queries[] = "SELECT $counts";
		return array_map(fn (string $sql) => $this->judge->query($sql)->fetchAll(PDO::FETCH_NUM), $queries);
	}

	private static function describe(Throwable $problem): string
	{
		for ($cause = $problem; $cause !== null; $cause = $cause->getPrevious()) {
			if ($cause instanceof StaleFenceException || $cause instanceof CannotFenceException) {
				return $cause::class;
			}
		}
		return $problem::class . ': ' . $problem->getMessage();
	}
}
