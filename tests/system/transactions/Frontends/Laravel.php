<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Frontends;

use Closure;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Database\Connectors\ConnectorInterface;
use Illuminate\Foundation\Application;
use Illuminate\Queue\Events\JobPopping;
use Illuminate\Support\Facades\DB;
use PDO;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\HasFence;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\RedisLockServiceProvider;
use RedisLock\Tests\Transactions\Databases\Database;

/** Jobs under Fenced::writes(). The lock is that of an application's tests, so there is no Redis. */
final class Laravel implements Frontend, ConnectorInterface
{
	private ?object $job = null;

	public function __construct(private readonly Database $database, string $folder)
	{
		@mkdir("$folder/bootstrap/cache", recursive: true);
		$_SERVER['APP_ENV'] = 'testing';
		$app = Application::configure($folder)
			->withProviders([RedisLockServiceProvider::class])
			->withExceptions()
			->create();
		$app->make(Kernel::class)->bootstrap();
		restore_error_handler();
		restore_exception_handler();
		$driver = $database->name === 'mariadb' ? 'mariadb' : $database->driver;
		$app->instance("db.connector.$driver", $this);
		config([
			'logging.default' => 'null',
			'cache.default' => 'array',
			'database.default' => 'main',
			'database.connections.main' => ['driver' => $driver, 'database' => 'redislock'],
		]);
	}

	public function connect(array $config): PDO
	{
		return $this->database->connect();
	}

	public function job(Closure $body, bool $isLocked): void
	{
		if (!$isLocked) {
			$body();
			return;
		}
		$this->job = new class {
			use HasFence;
		};
		try {
			Fenced::writes(Database::LOCK)->handle($this->job, static fn () => $body());
		} finally {
			$this->job = null;
		}
	}

	public function write(string $sql, bool $isPrepared = true): int
	{
		return $isPrepared ? DB::affectingStatement($sql) : (int) DB::unprepared($sql);
	}

	public function set(string $sql): void
	{
		DB::unprepared($sql);
	}

	public function read(string $sql): array
	{
		return array_values((array) DB::selectOne($sql));
	}

	public function transaction(Closure $body): void
	{
		DB::transaction($body);
	}

	public function retriedTransaction(Closure $body): void
	{
		DB::transaction($body, attempts: 2);
	}

	public function fencedTransaction(Closure $body): void
	{
		if ($this->job === null) {
			DB::transaction($body);
		} else {
			$this->job->fencedTransaction($body);
		}
	}

	public function begin(): void
	{
		DB::beginTransaction();
	}

	public function commit(): void
	{
		DB::commit();
	}

	public function rollBack(): void
	{
		DB::rollBack();
	}

	/** After a lock timeout or a deadlock, Laravel leaves a savepoint without a rollback. */
	public function emptySavepoint(): void
	{
		if (DB::transactionLevel() > 1) {
			rescue(static function (): void {
				DB::rollBack();
				DB::beginTransaction();
			}, report: false);
		}
	}

	public function once(string $id, Closure $callback): bool
	{
		// In a job, both calls must do the same.
		return (bool) ($this->job === null || $id === 'c' ? Once::run($id, $callback) : Fenced::once($id, $callback));
	}

	public function convertsErrorOfOnce(string $id): bool
	{
		return false;
	}

	public function reconnect(): void
	{
		DB::reconnect();
	}

	public function betweenJobs(): void
	{
		event(new JobPopping('sync'));
	}

	public function level(): int
	{
		return DB::transactionLevel();
	}

	public function errorInfo(): ?array
	{
		$pdo = DB::getRawPdo();
		return $pdo instanceof PDO ? $pdo->errorInfo() : null;
	}

	public function lastInsertId(): string
	{
		return DB::getPdo()->lastInsertId();
	}

	public function state(): array
	{
		DB::reconnectIfMissingConnection();
		return [
			'level' => DB::transactionLevel(),
			'inTransaction' => DB::getPdo()->inTransaction(),
			'class' => DB::getPdo()::class,
			'pending' => app('db.transactions')->getPendingTransactions()->count(),
		];
	}

	public function reset(): void
	{
		DB::purge();
		app()->forgetInstance('db.transactions');
	}
}
