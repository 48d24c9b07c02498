<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Models;

use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\ConnectionEstablished;
use Illuminate\Database\Events\QueryExecuted;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Jobs\Job as BaseJob;
use Illuminate\Support\ConfigurationUrlParser;
use RedisLock\Laravel\CallStack;
use RedisLock\Laravel\Loss\DatabaseConnections;
use WeakMap;

/**
 * Where a connection led when a job's models were restored. Its name does not tell, because tenants often share a name.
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

	/** @var WeakMap<Connection, int>|null how often a statement has switched each */
	private static ?WeakMap $switches = null;

	/** The job has connected elsewhere under this name, even if it has come back since. */
	public bool $wasLeft = false;

	private readonly string $name;

	/** @var array<string, mixed> */
	private readonly array $settings;

	/** @var list<mixed> */
	private readonly array $state;

	/** No other connection can see its rows. */
	private readonly bool $isPrivate;

	private function __construct(Connection $db)
	{
		$this->name = (string) $db->getName();
		$this->settings = $this->currentSettings();
		$this->state = self::stateOf($db);
		$this->isPrivate = $db->transactionLevel() > 0
			|| preg_match('/^$|:memory:|mode=memory/', (string) $db->getDatabaseName()) === 1;
	}

	public static function register(Dispatcher $events): void
	{
		$isWatching = false;
		// A wildcard listener runs last, so after a package has switched to the job's tenant.
		$events->listen(JobProcessing::class . '*', static function ($name, $arguments) use ($events, &$isWatching) {
			$job = $arguments[0]->job ?? null;
			if ($job instanceof Job && Payload::mayNameModels($job)) {
				self::$jobs ??= new WeakMap();
				self::$jobs[$job] = array_map(static fn ($db) => new self($db), DatabaseConnections::open());
				if (!$isWatching) {
					$isWatching = true;
					$events->listen(QueryExecuted::class, self::noticeStatement(...));
					$events->listen(ConnectionEstablished::class, self::noticeConnection(...));
				}
			}
		});
	}

	/** @return array<string, self> by the name of the connection. Empty without events, as under Event::fake() */
	public static function of(Job $job): array
	{
		return self::$jobs[$job] ?? [];
	}

	/** A reconnect follows the settings, and leaves no trace in the connection. */
	public function hasSameSettings(): bool
	{
		return self::address($this->currentSettings()) === self::address($this->settings);
	}

	public function matches(Connection $db): bool
	{
		return $this->hasSameSettings() && self::stateOf($db) === $this->state;
	}

	/** @return Connection|null a second connection; null unless it certainly shows the rows that the first one showed */
	public function connect(): ?Connection
	{
		$current = DatabaseConnections::open()[$this->name] ?? null;
		// A switch within one connection may have preceded the restoration unnoticed. Only a purge is certain.
		if ($this->isPrivate || ($current !== null && self::address($current->getConfig()) === $this->state[0])) {
			return null;
		}
		$settings = (new ConfigurationUrlParser())->parseConfiguration($this->settings);
		// The factory does not know the drivers of DB::extend().
		$db = rescue(fn () => app('db.factory')->make($settings, $this->name), report: false);
		return $db !== null && self::stateOf($db) === $this->state ? $db : null;
	}

	private static function noticeStatement(QueryExecuted $query): void
	{
		if (preg_match(self::SWITCH, $query->sql) === 1) {
			self::$switches ??= new WeakMap();
			self::$switches[$query->connection] = (self::$switches[$query->connection] ?? 0) + 1;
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
