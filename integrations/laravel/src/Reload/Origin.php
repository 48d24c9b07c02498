<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Closure;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\ConnectionEstablished;
use Illuminate\Database\Events\QueryExecuted;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Jobs\Job as BaseJob;
use Illuminate\Support\ConfigurationUrlParser;
use PDO;
use RedisLock\Laravel\Support\CallStack;
use RedisLock\Laravel\Support\DatabaseConnections;
use WeakMap;

/**
 * Records which database a connection led to when a job's models were restored. The connection's name is not enough,
 * because tenants often share a name.
 *
 * @internal
 */
final class Origin
{
	private const ADDRESS = [
		'driver', 'url', 'host', 'port', 'unix_socket', 'database', 'prefix', 'username', 'search_path', 'schema',
		'write',
	];

	private const SWITCH = '/^\s*+(use\s|(re)?set\s+(session\s+|local\s+)?(search_path|schema)\b'
		. '|select\s+(pg_catalog\.)?set_config\s*\(\s*\'search_path\')/i';

	/** @var WeakMap<Job, array<string, self>>|null */
	private static ?WeakMap $jobs = null;

	/** @var WeakMap<Connection, int>|null when a statement has last switched each */
	private static ?WeakMap $switches = null;

	/** The job has switched elsewhere under this name, even if it has come back since. */
	private bool $wasLeft = false;

	/** The connection's key in the configuration, which has no suffix such as "::direct". */
	private readonly string $name;

	/** Whether it bypasses its pooler, as Laravel 13 allows. */
	private readonly bool $isDirect;

	/** @var array<string, mixed> */
	private readonly array $settings;

	/** @var list<mixed> */
	private readonly array $state;

	/** Whether no other connection can see its rows, because it is in a transaction or in memory. */
	private readonly bool $isPrivate;

	/** @var array{string, string}|null a query for the schema, and its answer before the job's first switch */
	private ?array $schema = null;

	private function __construct(Connection $db)
	{
		static $watched = new WeakMap();
		if (!isset($watched[$db])) {
			$watched[$db] = true;
			$db->beforeExecuting(self::beforeStatement(...));
		}
		$this->name = (string) $db->getConfig('name');
		$this->isDirect = str_ends_with((string) $db->getName(), '::direct');
		$this->settings = $this->currentSettings();
		$this->state = self::stateOf($db);
		$this->isPrivate = $db->transactionLevel() > 0
			|| preg_match('/^$|:memory:|mode=memory/', (string) $db->getDatabaseName()) === 1;
	}

	/** @return Closure(mixed): void call it with each job, just before Laravel restores its models */
	public static function recorder(Dispatcher $events): Closure
	{
		$isWatching = false;
		return static function (mixed $job) use ($events, &$isWatching): void {
			if ($job instanceof Job && Payload::mayNameModels($job)) {
				self::$jobs ??= new WeakMap();
				self::$jobs[$job] = array_map(static fn ($db) => new self($db), DatabaseConnections::open());
				if (!$isWatching) {
					$isWatching = true;
					$events->listen(QueryExecuted::class, self::noticeStatement(...));
					$events->listen(ConnectionEstablished::class, self::noticeConnection(...));
				}
			}
		};
	}

	/** @return array<string, self> by the name of the connection. Empty without events, as under Event::fake() */
	public static function of(Job $job): array
	{
		return self::$jobs[$job] ?? [];
	}

	/**
	 * Whether the connection's settings are unchanged. A reconnect follows the settings, but leaves no trace in the
	 * Connection object.
	 */
	public function hasSameSettings(): bool
	{
		return self::address($this->currentSettings()) === self::address($this->settings);
	}

	/** @param bool $isRestored false: a model may have been read while the job was elsewhere */
	public function matches(Connection $db, bool $isRestored = true): bool
	{
		$hasSwitched = (self::$switches[$db] ?? 0) !== $this->state[3] && $this->hasSameSettings();
		if ($hasSwitched && $this->schema !== null && self::ask($db, $this->schema[0]) === $this->schema) {
			// The database says that those statements have changed nothing.
			self::$switches?->offsetSet($db, $this->state[3]);
		}
		return $this->hasSameSettings() && self::stateOf($db) === $this->state && ($isRestored || !$this->wasLeft);
	}

	/** @return Connection|null a second connection; null unless it certainly shows the rows that the first one showed */
	public function connect(): ?Connection
	{
		$current = DatabaseConnections::open()[$this->isDirect ? "$this->name::direct" : $this->name] ?? null;
		// Only reconnect if the connection was purged. A switch within one connection may have happened unnoticed
		// before the models were restored.
		if ($this->isPrivate || ($current !== null && self::address($current->getConfig()) === $this->state[0])) {
			return null;
		}
		$settings = (new ConfigurationUrlParser())->parseConfiguration($this->settings);
		// This can fail, because the factory does not know the drivers of DB::extend().
		$db = rescue(fn () => app('db.factory')->make($settings, $this->name), report: false);
		if ($this->isDirect && $db instanceof Connection && method_exists($db, 'getRawDirectPdo')) {
			$db->setPdo($db->getRawDirectPdo() ?? $db->getRawPdo())->setReadWriteType('direct');
		}
		return $db !== null && self::stateOf($db) === $this->state ? $db : null;
	}

	/** Records the current schema before a statement switches it. Only a job that does so pays for this query. */
	private static function beforeStatement(mixed $sql, mixed $bindings, Connection $db): void
	{
		foreach (preg_match(self::SWITCH, $sql) === 1 ? self::$jobs ?? [] : [] as $origins) {
			$origin = $origins[(string) $db->getNameWithReadWriteType()] ?? null;
			if ($origin !== null && !($origin->wasLeft = $origin->wasLeft || !$origin->matches($db))) {
				// Use SHOW in a PostgreSQL transaction, because a SELECT or a real PREPARE would fix its isolation
				// level.
				$path = $db->transactionLevel() > 0 ? 'show search_path' : 'select current_schemas(false)::text';
				$origin->schema ??= self::ask($db, $db->getDriverName() === 'pgsql' ? $path : 'select database()');
			}
		}
	}

	/** @return array{string, string}|null as $schema. The application's query log and listeners do not see it */
	private static function ask(Connection $db, string $sql): ?array
	{
		return rescue(static function () use ($db, $sql): ?array {
			$query = $db->getPdo()->prepare($sql, [PDO::ATTR_EMULATE_PREPARES => true]);
			return $query->execute() ? [$sql, (string) $query->fetchColumn()] : null;
		}, report: false);
	}

	private static function noticeStatement(QueryExecuted $query): void
	{
		if (preg_match(self::SWITCH, $query->sql) === 1) {
			self::$switches ??= new WeakMap();
			self::$switches[$query->connection] = (int) hrtime(true);
		}
	}

	private static function noticeConnection(ConnectionEstablished $event): void
	{
		$job = CallStack::find(Job::class, 'fire');
		if ($job === null || !isset(self::$jobs[$job])) {
			return;
		}
		$name = (string) $event->connection->getNameWithReadWriteType();
		$origin = self::$jobs[$job][$name] ?? null;
		// A job can also choose its tenant while it is unserialized.
		$handler = $job instanceof BaseJob ? $job->getResolvedJob() : null;
		$isRestoring = $handler instanceof CallQueuedHandler
			&& $handler !== CallStack::find(CallQueuedHandler::class, 'dispatchThroughMiddleware');
		if ($origin === null || $isRestoring) {
			self::$jobs[$job] = [$name => new self($event->connection)] + self::$jobs[$job];
		} elseif (!$origin->matches($event->connection)) {
			$origin->wasLeft = true;
		}
	}

	/** @return array<string, mixed> */
	private function currentSettings(): array
	{
		return config('database.connections')[$this->name] ?? [];
	}

	/** @return list<mixed> */
	private static function stateOf(Connection $db): array
	{
		$switches = self::$switches[$db] ?? 0;
		return [self::address($db->getConfig()), $db->getDatabaseName(), $db->getTablePrefix(), $switches];
	}

	/**
	 * @param array<string, mixed> $settings
	 * @return list<mixed>
	 */
	private static function address(array $settings): array
	{
		return array_map(static fn (string $key): mixed => $settings[$key] ?? null, self::ADDRESS);
	}
}
