<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Support;

use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Database\Schema\Blueprint;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Schema;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;

require_once __DIR__ . '/../../../pdo/tests/Faults/load.php';

/** An application whose data, queue, cache and batches share one database. Its jobs run in this process. */
abstract class DatabaseTestCase extends ApplicationTestCase
{
	protected CounterDatabase $database;

	protected function tearDown(): void
	{
		ScriptedJob::$scripts = [];
		ScriptedJob::$result = null;
		array_map(DB::purge(...), array_keys(DB::getConnections()));
		unset($this->database);
		parent::tearDown();
		// Exceptions in cycles hold connections, and the servers allow only so many.
		gc_collect_cycles();
	}

	protected function useDatabase(string $kind, array $settings = []): void
	{
		$this->database = new CounterDatabase($kind);
		$settings = array_replace_recursive($this->database->settings(), $settings);
		config([
			'database.default' => 'main',
			'database.connections' => ['main' => $settings, 'second' => $settings, 'unlisted' => $settings],
			'queue.default' => 'database',
			'queue.failed.database' => 'main',
			'queue.batching' => ['database' => 'main', 'table' => 'job_batches'],
			'cache.stores.database' => ['driver' => 'database', 'table' => 'cache', 'lock_lottery' => [0, 1]],
		]);
		$this->createTable('notes', 'body', ['counter_id']);
		$this->createTable('jobs', 'queue payload', ['attempts', 'reserved_at', 'available_at', 'created_at']);
		$this->createTable('failed_jobs', 'uuid connection queue payload exception failed_at');
		$this->createTable('cache', 'key value', ['expiration']);
		$this->createTable('cache_locks', 'key owner', ['expiration']);
	}

	/** @param string $texts the names of its text columns */
	private function createTable(string $name, string $texts, array $numbers = []): void
	{
		Schema::create($name, static function (Blueprint $table) use ($texts, $numbers): void {
			$table->id();
			foreach (explode(' ', $texts) as $column) {
				if (in_array($column, ['body', 'key'])) {
					$table->string($column, 99)->unique();
				} else {
					$table->longText($column);
				}
			}
			array_map(static fn (string $column) => $table->bigInteger($column)->nullable(), $numbers);
		});
	}

	protected function runSynchronously(Closure $work, array $middleware, mixed $data = null): mixed
	{
		ScriptedJob::$result = null;
		dispatch_sync(new ScriptedJob($work, $middleware, $data));
		return ScriptedJob::$result;
	}

	protected function runNextJob(): void
	{
		$this->workNextJob('database', $this->id, new WorkerOptions(sleep: 0));
	}

	/** Leaves the trace of a fenced holder on MySQL, from another session. */
	protected function recordEarlierHolder(string $lock = 'a'): void
	{
		$this->database->pdo->exec(
			"INSERT INTO redislock_fences VALUES ('$lock', 1, 1) ON DUPLICATE KEY UPDATE checks = checks + 1",
		);
	}

	/** As another session sees it. */
	protected function column(string $sql): array
	{
		return $this->database->pdo->query($sql)->fetchAll(\PDO::FETCH_COLUMN);
	}
}
