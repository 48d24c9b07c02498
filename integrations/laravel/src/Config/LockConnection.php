<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Config;

use Illuminate\Contracts\Redis\Factory;
use Illuminate\Redis\Connections\PhpRedisConnection;
use RedisLock\Client;
use RedisLock\Common\Retry\Patience;
use RedisLock\Common\Retry\Retry;
use RedisLock\Common\Support\Host;
use RedisLock\Laravel\Support\Reporter;

/**
 * One of Laravel's Redis connections, for locks: the same server, database and prefix, so that the keys are those of
 * Laravel's own locks. The extension connects by itself. This object may outlive a request, so it keeps no container.
 *
 * @internal
 */
final class LockConnection
{
	private const MOST_CLIENTS = 16;

	/** The extension's default timeout: a call has stalled for at least this long when it fails. */
	private const TIMEOUT = 1.0;

	/** @var array<string, Client> by their arguments, so that a tenant who comes back finds its client */
	private array $clients = [];

	/** @var array<int, array<string, Client>> those for $state, by whether they keep fences, and by cache prefix */
	private array $current = [];

	/** @var array{mixed, mixed, array<string, mixed>|null}|null the last answer of LaravelConnection::state() */
	private ?array $state = null;

	private ConnectionSettings $settings;

	/** @param string|list<string>|null $servers DSNs that replace what config/database.php says */
	public function __construct(
		private readonly Factory $redis,
		public readonly string $name,
		private readonly string|array|null $servers,
	) {
	}

	public function named(string $name): self
	{
		return new self($this->redis, $name, $this->servers);
	}

	/** @param bool $fences false: nobody will read the fences, so Redis need not keep them */
	public function client(string $cachePrefix, bool $fences = true): Client
	{
		if (isset($this->current[(int) $fences][$cachePrefix]) && LaravelConnection::state($this->redis, $this->name ?: 'default') === $this->state) {
			return $this->current[(int) $fences][$cachePrefix];
		}
		Extension::need();
		if ($this->clients === []) {
			Reporter::log(...rescue(ConfigReports::all(...), [], false));
		}
		$login = config('redislock.login');
		$arguments = $this->clientArguments($cachePrefix, $login !== null);
		if (count($this->clients) >= self::MOST_CLIENTS) {
			$this->clients = $this->current = [];
		}
		$client = $this->clients[serialize([$arguments, $fences])] ??= new Client(
			...$arguments,
			...($fences ? [] : ['fenceRetention' => 0.0]),
			retryFor: Settings::seconds('retry_for'),
			persistent: Settings::persistent(),
			login: $login === null ? null : static fn () => app()->call($login),
		);
		return $this->current[(int) $fences][$cachePrefix] = $client;
	}

	/**
	 * @internal A name may be longer than the extension allows. Its beginning then goes into the client's prefix, which
	 *           gives the same key. A quorum keeps a key for each prefix for ever, so there a hash replaces the end.
	 * @return array{string, string} the cache prefix and the name to use instead
	 */
	public function split(string $cachePrefix, string $name): array
	{
		if (strlen($name) <= Extension::MAX_NAME_LENGTH) {
			return [$cachePrefix, $name];
		}
		if (Settings::isQuorum($this->servers)) {
			return [$cachePrefix, substr($name, 0, 256) . ':sha256:' . hash('sha256', $name)];
		}
		// Cut between two characters, because both parts of a unique job's name go into the JSON of its payload.
		$end = (string) preg_replace('/^[\x80-\xbf]{1,3}/', '', substr($name, -Extension::MAX_NAME_LENGTH));
		return [$cachePrefix . substr($name, 0, -strlen($end)), $end];
	}

	/**
	 * @internal
	 * @return array{string|list<string>, string, ?float, ?float} the first arguments of Client, password included
	 */
	public function clientArguments(string $cachePrefix, bool $login = false): array
	{
		return [
			$this->servers ?? $this->dsn($login),
			$this->prefix($cachePrefix),
			Settings::seconds('connect_timeout'),
			Settings::seconds('timeout'),
		];
	}

	/** @return array<string, string> what tells the command-line tool where the locks are. It holds the password. */
	public function environment(string $cachePrefix): array
	{
		$login = config('redislock.login');
		$servers = implode(',', (array) ($this->servers ?? $this->dsn($login !== null)));
		if ($login !== null) {
			// The password, or the user and the password.
			$given = array_map(rawurlencode(...), (array) app()->call($login));
			$servers = preg_replace('~://([^/?@]*)@~', '://' . (count($given) > 1 ? $given[0] : '$1') . ':' . end($given) . '@', $servers);
		}
		return ['REDISLOCK_SERVERS' => $servers, 'REDISLOCK_PREFIX' => $this->prefix($cachePrefix)];
	}

	/** The text before the name of every lock in Redis. */
	public function prefix(string $cachePrefix): string
	{
		return $this->settings()->prefix() . $cachePrefix;
	}

	/**
	 * What Laravel's own lock would have written for this owner: phpredis serializes and compresses if it is told to.
	 * Null if it would have written the owner as it is.
	 */
	public function packed(string $owner): ?string
	{
		$connection = $this->settings()->packs()
			? $this->redis->connection($this->name)
			: LaravelConnection::opened($this->redis, $this->name ?: 'default');
		if (!$connection instanceof PhpRedisConnection || !($connection->serialized() || $connection->compressed())) {
			return null;
		}
		$packed = $connection->pack([$owner])[0];
		return $packed === $owner ? null : $packed;
	}

	/**
	 * @internal Repeats a call while Redis stalls, for as long as Laravel's own connection would wait.
	 * @param bool $afterWork for a release that Laravel makes after a job, a task or a callback
	 */
	public function retry(bool $afterWork = false): Retry
	{
		return new Retry(fn (): Patience => $this->patience($afterWork));
	}

	/** @internal Whether Laravel's own connection reaches the same keys. */
	public function isSharedWithLaravel(): bool
	{
		return $this->servers === null;
	}

	/** @internal In seconds. Laravel's locks have no limit; only its own connection can go beyond that of the extension. */
	public function longestLease(): float
	{
		return $this->isSharedWithLaravel() ? 1e12 : Extension::MAX_TTL;
	}

	/** @internal Extends a held lock beyond RedisLock::MAX_TTL. $key includes the cache prefix. */
	public function extend(string $key, string $token, float $seconds): bool
	{
		return (bool) $this->redis->connection($this->name)->eval(
			// Redis 6 has no EXPIRE GT, and can be configured to refuse a write after PTTL unless effects are replicated.
			'if not redis.REDIS_VERSION and redis.replicate_commands then redis.replicate_commands() end'
				. " if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end local left = redis.call('PTTL', KEYS[1])"
				. " if left >= 0 and left < ARGV[2] * 1000 then redis.call('EXPIRE', KEYS[1], ARGV[2]) end return 1",
			1,
			$key,
			$token,
			(string) (int) ceil($seconds),
		);
	}

	private function patience(bool $afterWork): Patience
	{
		$seconds = $this->stallTimeout();
		$patience = new Patience($seconds - self::TIMEOUT, $seconds - self::TIMEOUT);
		if (!$afterWork) {
			return $patience;
		}
		// A worker kills itself at its alarm, and the finished job would run again. Only cancelling an alarm tells its time.
		$alarm = function_exists('pcntl_alarm') ? pcntl_alarm(0) : 0;
		if ($alarm === 0) {
			return $patience->afterWork();
		}
		pcntl_alarm($alarm);
		// A try takes two timeouts. In a stall, leave time for this release and two more. With a timeout of the user's
		// own, a single try may take all that is left.
		$try = 2 * self::TIMEOUT;
		return $patience->afterWork()->atMost(inStall: $seconds > 0 ? $alarm - 3 * $try : 0.0, inOutage: $alarm - $try);
	}

	/**
	 * @return float the seconds for which Laravel's own connection would wait for a stalled Redis; INF: without a limit;
	 *         0: the user has given redislock a timeout of its own
	 */
	private function stallTimeout(): float
	{
		if (
			Settings::seconds('timeout') !== null
			|| !empty(Host::configured('redislock.timeout'))
			|| !in_array(ini_get('redislock.timeout'), [false, '', '1.0'], true)
			|| preg_grep('/[?&](read_|read_write_)?timeout=/i', (array) $this->servers)
		) {
			return 0.0;
		}
		$seconds = $this->isSharedWithLaravel() ? $this->settings()->readTimeout() : null;
		$seconds ??= (float) ini_get('default_socket_timeout');
		return $seconds < 0 ? INF : $seconds;
	}

	private function dsn(bool $login): string
	{
		$settings = $this->settings()->adaptTls();
		return ($login ? $settings->withDefaultUser(config("database.redis.$this->name.username")) : $settings)->dsn($login);
	}

	private function settings(): ConnectionSettings
	{
		$name = $this->name ?: 'default';
		$state = LaravelConnection::state($this->redis, $name);
		if ($state === $this->state) {
			return $this->settings;
		}
		$redis = ['client' => $state[0]] + (array) $state[1];
		if ($state[2] === null && $this->mustAskLaravel($redis, $name)) {
			// A connection that only locks use may be one that Laravel cannot make.
			rescue(fn () => $this->redis->connection($name), report: false);
			$state = LaravelConnection::state($this->redis, $name);
		}
		// After it has lost its server, phpredis tells only its prefix. For the rest, its last answer counts.
		$live = $state[2] === null || isset($state[2]['host']) ? $state[2] : $state[2] + ($this->state[2] ?? []);
		$this->settings = ConnectionSettings::of($redis, $name, $live ?? []);
		$this->state = [$state[0], $state[1], $live];
		$this->current = [];
		return $this->settings;
	}

	/**
	 * Predis opens no socket before its first command, so asking it is free. Where the connector of a package leads, only
	 * its connection can say.
	 *
	 * @param array<string, mixed> $redis
	 */
	private function mustAskLaravel(array $redis, string $name): bool
	{
		$client = $redis['client'] ?? 'phpredis';
		return $client === 'predis'
			|| $client !== 'phpredis' && $this->servers === null && !ConnectionSettings::of($redis, $name)->hasSentinels();
	}
}
