<?php
/*
 * A master, two replicas and three sentinels of a test's own. The sentinels look at the servers and talk to each other ten
 * times as often as usual, so that a fail-over takes a second or two. Redis 6 has no such setting: there it takes 10 to 20 s.
 *
 *     $watched = new Watched();
 *     $lock = $watched->client()->lock('job');
 *     $watched->failOver();
 */
declare(strict_types=1);

require_once __DIR__ . '/shared.inc';

final class Watched
{
	public const NAME = 'locks';

	/** @var list<RedisServer> one of them is the master, at first the first */
	public readonly array $servers;
	/** @var list<RedisServer> */
	public array $sentinels;

	/**
	 * @param array<string, string|list<string>> $options of the servers, as in redis.conf
	 * @param array<string, string|list<string>> $sentinelOptions of the sentinels
	 * @param int $downAfter milliseconds of silence after which they replace the master; see also waitReplaced()
	 * @param bool $file the servers have their options in configuration files
	 */
	public function __construct(
		array $options = [],
		array $sentinelOptions = [],
		private int $downAfter = 3000,
		bool $file = false,
	) {
		$options += ['repl-diskless-sync-delay' => '0'];
		$start = fn (array $options) => RedisServer::start($options, tcp: true, file: $file);
		$master = $start($options);
		$options['replicaof'] = ['127.0.0.1', (string) $master->port];
		$this->servers = [$master, $start($options), $start($options)];
		$this->monitor($master, self::startSentinels($sentinelOptions));
		$this->settle();
	}

	/** @return list<RedisServer> three that watch nothing yet */
	public static function startSentinels(array $options = []): array
	{
		$sentinels = array_map(fn () => RedisServer::start($options, tcp: true, sentinel: true), range(1, 3));
		foreach ($sentinels as $sentinel) {
			$sentinel->password = $options['requirepass'] ?? null;
		}
		return $sentinels;
	}

	/**
	 * A login for the sentinels. Those of Redis 6.0 have no users, so they get only the password.
	 *
	 * @return array{array<string, string|list<string>>, string} their options, and the query for a DSN
	 */
	public static function login(string $user, string $password): array
	{
		$query = 'sentinel_password=' . rawurlencode($password);
		if (redis_is_before('6.2')) {
			return [['requirepass' => $password], $query];
		}
		return [['user' => [$user, 'on', ">$password", '+@all']], "sentinel_user=$user&$query"];
	}

	/** These sentinels take the place of those there were. */
	public function monitor(RedisServer $master, array $sentinels): void
	{
		// A sentinel of Redis 6 would take ten seconds to notice a replica that connects later.
		$replicas = fn () => count(preg_grep('/state=online/', $master->connect()->info('replication')));
		redis_is_before('7.0') && wait_until(fn () => $replicas() === count($this->awake($this->servers)) - 1, 'the replicas are online');
		foreach ($sentinels as $sentinel) {
			$redis = $sentinel->connect();
			// While a fail-over is on, INFO comes once a second. Within four publish-periods its leader must have told the others
			// of the new master, or they undo it; a replica that was silent for five ping-periods is not chosen.
			redis_is_before('7.0') || $redis->must('SENTINEL', 'DEBUG', 'publish-period', 500, 'info-period', 100, 'ping-period', 400, 'ask-period', 100);
			$redis->must('SENTINEL', 'MONITOR', self::NAME, '127.0.0.1', $master->port, 2);
			$redis->must('SENTINEL', 'SET', self::NAME, 'down-after-milliseconds', $this->downAfter, 'failover-timeout', redis_is_before('7.0') ? 5000 : 2000);
		}
		$this->sentinels = $sentinels;
	}

	/**
	 * That of all sentinels, beginning with one of them.
	 *
	 * @param string $credentials for the servers
	 * @param string $query more of the DSN, such as what a sentinel wants to know
	 */
	public function dsn(string $credentials = '', string $query = '', int $first = 0): string
	{
		$others = array_diff_key($this->sentinels, [$first => true]);
		$seeds = implode('', array_map(fn (RedisServer $sentinel) => "&seed=127.0.0.1:$sentinel->port", $others));
		return $this->sentinels[$first]->tcpDsn($credentials, '/0?sentinel=' . self::NAME . $seeds . ($query === '' ? '' : "&$query"));
	}

	/** With the prefix of the test. */
	public function client(string $query = '', ...$settings): RedisLock\Client
	{
		return new RedisLock\Client($this->dsn(query: $query), prefix(), ...$settings);
	}

	/** The master as the sentinels name it. */
	public function master(): RedisServer
	{
		$port = (int) $this->awake($this->sentinels)[0]->connect()->must('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', self::NAME)[1];
		return array_values(array_filter($this->servers, fn (RedisServer $server) => $server->port === $port))[0];
	}

	/** A planned change of the master. Returns the new one as soon as the sentinels name it. */
	public function failOver(): RedisServer
	{
		$master = $this->master();
		$redis = $this->sentinels[0]->connect();
		// It refuses until it has heard from the replicas that they are ready, and while the last fail-over is not complete. One
		// that it has begun it may give up.
		return wait_until(function () use ($master, $redis): ?RedisServer {
			// Asked first: a fail-over that is on can be complete before our command arrives, which would begin another one.
			$isOn = preg_grep('/failover_in_progress/', $redis->must('SENTINEL', 'MASTER', self::NAME)) !== [];
			$new = $this->master();
			if ($new === $master && !$isOn) {
				$redis->command('SENTINEL', 'FAILOVER', self::NAME);
			}
			return $new === $master ? null : $new;
		}, 'the sentinels have replaced the master', 90.0);
	}

	/** Waits until the sentinels name another master than this one. Returns the new one. */
	public function waitReplaced(RedisServer $master): RedisServer
	{
		// Only for now: on a busy machine a healthy master can be silent for that long.
		$this->setDownAfter(500);
		$new = wait_until(fn () => ($new = $this->master()) === $master ? null : $new, 'the sentinels name another master', 90.0, 0.01);
		$this->setDownAfter($this->downAfter);
		return $new;
	}

	private function setDownAfter(int $milliseconds): void
	{
		foreach ($this->awake($this->sentinels) as $sentinel) {
			$sentinel->connect()->must('SENTINEL', 'SET', self::NAME, 'down-after-milliseconds', $milliseconds);
		}
	}

	/** Everybody who was killed or stopped is back. */
	public function heal(): void
	{
		array_map(fn (RedisServer $server) => $server->wake(), $this->servers);
		$this->settle();
	}

	/** Waits until all that are awake agree on the master, know each other, and the replicas have what the master has. */
	public function settle(): void
	{
		wait_until(function (): bool {
			$master = $this->master();
			try {
				$redis = $master->connect();
				$state = $redis->info('replication');
				$online = count(preg_grep('/state=online/', $state));
				if ($state['role'] !== 'master' || $online !== count($this->awake($this->servers)) - 1 || !is_replicated($redis)) {
					return false;
				}
			} catch (RuntimeException) {
				return false;   // A sentinel cuts the connections of a master that has become a replica.
			}
			foreach ($this->awake($this->sentinels) as $sentinel) {
				$fields = $sentinel->connect()->must('SENTINEL', 'MASTER', self::NAME);
				$seen = array_combine(array_column(array_chunk($fields, 2), 0), array_column(array_chunk($fields, 2), 1));
				if ([(int) $seen['port'], $seen['flags'], $seen['num-slaves'], $seen['num-other-sentinels']] !== [$master->port, 'master', '2', '2']) {
					return false;
				}
			}
			return true;
		}, 'the sentinels have settled', 90.0, every: 0.03);
	}

	/** @param list<RedisServer> $servers @return list<RedisServer> */
	private function awake(array $servers): array
	{
		return array_values(array_filter($servers, fn (RedisServer $server) => $server->isAwake()));
	}
}
