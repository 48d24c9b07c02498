<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Models;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Database\ConnectionInterface;
use Illuminate\Database\ConnectionResolverInterface;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Support\Facades\Log;
use Illuminate\Support\Str;
use PDO;
use RedisLock\Laravel\Loss\DatabaseConnections;
use ReflectionProperty;
use WeakMap;

/**
 * Makes Eloquent read current rows: from the database that a model came from, from its primary, and past the snapshot
 * of a transaction. For the time of a read it is Eloquent's connection resolver, and so covers relations too.
 *
 * @internal
 */
final class CurrentRows implements ConnectionResolverInterface
{
	/** @var WeakMap<Connection, bool>|null the connections that have our callback, and whether it is on */
	private static ?WeakMap $locking = null;

	private ConnectionResolverInterface $resolver;

	private bool $mayReconnect = false;

	/** @var array<int, array{Connection, PDO|Closure|null}> the connections of the running read, with their replicas */
	private array $replicas = [];

	/** @var array<string, Connection> the second connections of the running read */
	private array $reopened = [];

	/** @param array<string, Origin> $origins by the name of the connection */
	public function __construct(private readonly array $origins)
	{
	}

	/**
	 * @template T
	 * @param Model $model what the callback reads
	 * @param Closure(): T $callback
	 * @param bool $isRestored the model is certainly from the queue, and so from before any switch of databases
	 * @return array{T}|null null: the model's database is uncertain or out of reach, and the log says so
	 */
	public function read(Model $model, Closure $callback, bool $isRestored = false): ?array
	{
		$this->resolver = Model::getConnectionResolver() ?? app('db');
		$this->mayReconnect = $isRestored;
		Model::setConnectionResolver($this);
		try {
			// A model that overrides getConnection() does not ask its resolver.
			array_map($this->makeCurrent(...), DatabaseConnections::open());
			// The properties of a model that was never read hold only the defaults of its class.
			if (($model->exists && self::hasMoved($model)) || $this->hasLeftOrigin($model->getConnection())) {
				throw new UnreachableOrigin();
			}
			return [$callback()];
		} catch (UnreachableOrigin) {
			self::warn($model);
			return null;
		} finally {
			Model::setConnectionResolver($this->resolver);
			foreach ($this->replicas as [$db, $replica]) {
				// A reconnect has made a new one.
				$db->setReadPdo($db->getRawReadPdo() ?? $replica);
				if (isset(self::$locking[$db])) {
					self::$locking[$db] = false;
				}
			}
			// A connection refers to itself through its grammar, so it would stay open until a garbage collection.
			foreach ($this->reopened as $db) {
				$db->disconnect();
			}
			$this->replicas = $this->reopened = [];
		}
	}

	/** A model can choose its table or connection by the current tenant. Its properties say where it was read. */
	public static function hasMoved(Model $model): bool
	{
		$table = (new ReflectionProperty(Model::class, 'table'))->getValue($model);
		$connection = (new ReflectionProperty(Model::class, 'connection'))->getValue($model);
		$current = Str::before($model->getConnectionName() ?? config('database.default'), '::');
		return ($table !== null && $table !== $model->getTable())
			|| (is_string($connection) && Str::before($connection, '::') !== $current);
	}

	public static function warn(Model $model): void
	{
		Log::warning(sprintf(
			'%s was not reloaded under the lock, and may be stale: the job has switched databases before its lock. '
				. 'Switch in a listener for JobProcessing, or load the model in handle()',
			$model::class,
		));
	}

	/**
	 * PostgreSQL cannot read past a snapshot. But it refuses to lock a row that has changed since.
	 *
	 * @param non-empty-list<Model> $models of one table
	 */
	public function failIfOutdated(array $models): void
	{
		$model = $models[0];
		$db = $model->getConnection();
		if ($db->getDriverName() !== 'pgsql' || $db->transactionLevel() === 0) {
			return;
		}
		$hasSnapshotAndMayLock = $db->select(
			"select 1 from pg_class where oid = to_regclass(?) and relkind in ('r', 'p')"
				. " and has_table_privilege(oid, 'UPDATE') and current_setting('transaction_read_only') = 'off'"
				. " and current_setting('transaction_isolation') in ('repeatable read', 'serializable')",
			[$db->getQueryGrammar()->wrapTable($model->getTable())],
		);
		$keys = array_map(static fn (Model $one): mixed => $one->getRawOriginal($one->getKeyName()), $models);
		if ($hasSnapshotAndMayLock !== [] && !in_array(null, $keys, true)) {
			// The rollback to this savepoint frees the locks, and leaves the transaction usable after a refusal.
			$db->beginTransaction();
			try {
				$key = $model->getKeyName();
				$db->table($model->getTable())->whereIn($key, $keys)->sharedLock()->pluck($key);
			} finally {
				$db->rollBack();
			}
		}
	}

	/** @param string|\UnitEnum|null $name */
	public function connection($name = null): ConnectionInterface
	{
		$name ??= $this->getDefaultConnection();
		$db = is_string($name) ? $this->connectionToOrigin($name) : $this->resolver->connection($name);
		$this->makeCurrent($db);
		return $db;
	}

	public function getDefaultConnection(): string
	{
		return $this->resolver->getDefaultConnection();
	}

	/** @param string $name */
	public function setDefaultConnection($name): void
	{
		$this->resolver->setDefaultConnection($name);
	}

	private function makeCurrent(ConnectionInterface $db): void
	{
		if ($db instanceof Connection && !isset($this->replicas[spl_object_id($db)])) {
			// Laravel reads a model from the primary, but its relations from a replica.
			$this->replicas[spl_object_id($db)] = [$db, $db->getRawReadPdo()];
			$db->setReadPdo(null);
			if ($db->transactionLevel() > 0 && in_array($db->getDriverName(), ['mysql', 'mariadb'], true)) {
				self::lockReads($db);
			}
		}
	}

	private function hasLeftOrigin(Connection $db): bool
	{
		$name = array_search($db, DatabaseConnections::open(), true);
		return $name !== false && isset($this->origins[$name]) && !$this->origins[$name]->matches($db);
	}

	private function connectionToOrigin(string $name): ConnectionInterface
	{
		$origin = $this->origins[$name] ?? null;
		if ($origin === null) {
			return $this->resolver->connection($name);
		}
		$db = $origin->hasSameSettings() ? $this->resolver->connection($name) : null;
		if ($db instanceof Connection && $origin->matches($db) && ($this->mayReconnect || !$origin->wasLeft)) {
			return $db;
		}
		if (!$this->mayReconnect) {
			throw new UnreachableOrigin();
		}
		return $this->reopened[$name] ??= $origin->connect() ?? throw new UnreachableOrigin();
	}

	/** In InnoDB, only a locking read sees what was committed after the transaction's first read. */
	private static function lockReads(Connection $db): void
	{
		self::$locking ??= new WeakMap();
		if (!isset(self::$locking[$db])) {
			// Eloquent builds the queries for relations itself, so the SQL is the one place that all of them pass.
			$db->beforeExecuting(static function (mixed &$sql, mixed $bindings, Connection $db): void {
				$isSelect = (self::$locking[$db] ?? false) && str_starts_with($sql, 'select ');
				if ($isSelect && preg_match('/ (for update|for share|lock in share mode)\b/i', $sql) !== 1) {
					$sql .= ' lock in share mode';
				}
			});
		}
		self::$locking[$db] = true;
	}
}
