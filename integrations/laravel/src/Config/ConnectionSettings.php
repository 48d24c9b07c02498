<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Config;

use DomainException;
use Illuminate\Support\Arr;
use InvalidArgumentException;

/**
 * Reads a connection of `redis` in config/database.php as Laravel's connectors do.
 *
 * @internal
 */
final class ConnectionSettings
{
	/**
	 * @param array<string, mixed> $settings of the server, or of all the nodes of a cluster
	 * @param list<array<string, mixed>> $nodes the connections to begin with: the server, nodes of a cluster, or sentinels
	 * @param string|null $service the name that the sentinels have for the master; null: they are none
	 */
	private function __construct(
		private readonly string $name,
		private readonly array $settings,
		private readonly array $nodes,
		private readonly bool $predis,
		private readonly ?string $service = null,
	) {
	}

	/**
	 * @param array<string, mixed> $redis database.redis
	 * @param array<string, mixed> $live what Laravel's open connection says about itself, which comes first
	 * @throws InvalidArgumentException if there is no such connection, or the extension cannot use it
	 */
	public static function of(#[\SensitiveParameter] array $redis, string $name, #[\SensitiveParameter] array $live = []): self
	{
		$options = (array) ($redis['options'] ?? []);
		$client = (string) ($redis['client'] ?? 'phpredis');
		if (isset($redis[$name])) {
			$connection = ConnectorSettings::parse($redis[$name]);
			$nodes = isset($connection[0]) ? ConnectorSettings::nodes($connection) : null;
			$options['parameters'] = $options['parameters'][$name] ?? $options['parameters'] ?? [];
		} else {
			$connection = $redis['clusters'][$name] ?? throw new InvalidArgumentException("There is no Redis connection \"$name\" in config/database.php");
			$nodes = array_map(ConnectorSettings::parse(...), array_values(Arr::except($connection, 'options')));
			$options = (array) ($redis['clusters']['options'] ?? []) + $options;
		}
		$prefix = $live['prefix'] ?? $connection['prefix'] ?? null;
		$options = ($prefix === null ? [] : ['prefix' => $prefix]) + (array) ($connection['options'] ?? []) + $options;
		$self = $nodes === null
			? self::ofServer($client, $name, $connection, $options, $live)
			: self::ofSeveral($client, $name, $nodes, $options);
		return $self->with(Arr::only($live, 'prefix'));
	}

	/** @param bool $asksLogin the password comes from somebody else, when it is needed */
	public function dsn(bool $asksLogin = false): string
	{
		$addresses = array_map($this->address(...), $this->nodes);
		[$scheme, $address] = array_shift($addresses) ?? throw $this->problem('has no host');
		[$user, $password] = self::login($this->settings);
		$login = $password === '' ? '' : rawurlencode($user) . ':' . rawurlencode($password) . '@';
		if ($asksLogin) {
			$login = rawurlencode($user === '' ? 'default' : $user) . '@';
		}
		$database = (int) ($this->settings['database'] ?? 0);
		$options = ['replicas' => $this->settings['replicas'] ?? null];
		if ($scheme === 'unix') {
			return "unix://$login$address?" . http_build_query(['db' => $database] + $options);
		}
		if ($this->service !== null) {
			$options += $this->sentinelOptions($scheme);
		} elseif ($this->usesTls()) {
			$scheme = 'rediss';
		}
		if ($scheme === 'rediss') {
			$options += $this->tlsOptions($this->settings);
		}
		$query = http_build_query($options, '', '&', PHP_QUERY_RFC3986);
		foreach ($addresses as [, $seed]) {
			$query .= ($query === '' ? '' : '&') . "seed=$seed";
		}
		return "$scheme://$login$address/$database" . ($query === '' ? '' : "?$query");
	}

	public function prefix(): string
	{
		return (string) ($this->settings['prefix'] ?? '');
	}

	/**
	 * @internal
	 * @return float|null negative: no limit; null: PHP's default_socket_timeout
	 */
	public function readTimeout(): ?float
	{
		return (float) ($this->settings['read_timeout'] ?? 0) ?: null;
	}

	/** @internal Whether Sentinel says where the server is. */
	public function hasSentinels(): bool
	{
		return $this->service !== null;
	}

	/** @internal Whether replicas must confirm each lock. */
	public function hasReplicas(): bool
	{
		return !empty($this->settings['replicas']);
	}

	/**
	 * @internal
	 * @return list<string> see TlsOptions::ignored()
	 */
	public function ignoredTlsOptions(): array
	{
		return $this->usesTls() ? TlsOptions::ignored(TlsOptions::of($this->settings, $this->predis)) : [];
	}

	/** @internal For the setting `login`, if the connection names no user. */
	public function withDefaultUser(mixed $user): self
	{
		return self::login($this->settings)[0] === '' ? $this->with(['username' => $user, 'password' => null]) : $this;
	}

	/** @internal Leaves out the ciphers, and gives sentinels and data servers one rule for certificates. */
	public function adaptTls(): self
	{
		if (!$this->usesTls()) {
			return $this;
		}
		$given = TlsOptions::of($this->settings, $this->predis);
		$ssl = array_diff_key($given, ['ciphers' => 0]);
		$nodes = $this->nodes;
		if ($this->service !== null && isset($nodes[0]['ssl']) && $nodes[0]['ssl'] != $given) {
			[$ssl, $nodes[0]['ssl']] = TlsOptions::withOneTrust($ssl, (array) $nodes[0]['ssl']);
			$ssl = TlsOptions::withNameCheckOf($ssl, $nodes[0]['ssl']);
		}
		$nodes = array_map(static fn (array $node) => ($node['ssl'] ?? null) == $given ? ['ssl' => $ssl] + $node : $node, $nodes);
		return new self($this->name, ['ssl' => $ssl, 'context' => null] + $this->settings, $nodes, $this->predis, $this->service);
	}

	/** Whether phpredis is told to serialize or compress what it writes. */
	public function packs(): bool
	{
		return ($this->settings['serializer'] ?? 0) !== 0 || ($this->settings['compression'] ?? 0) !== 0;
	}

	/**
	 * @param array<mixed> $connection
	 * @param array<mixed> $options
	 * @param array<string, mixed> $live
	 */
	private static function ofServer(string $client, string $name, array $connection, array $options, array $live): self
	{
		$predis = $client === 'predis';
		$settings = $predis ? ConnectorSettings::ofPredis($connection, $options) : ConnectorSettings::ofPhpredis($connection, $options);
		$sentinels = SentinelSettings::of($client, $connection);
		if ($sentinels !== null) {
			$settings = Arr::only($live, ['database', 'username', 'password']) + $settings;
			return new self($name, $settings, $sentinels->nodes, false, $sentinels->service);
		}
		// Predis calls every connection "tcp" that it does not know to be something else.
		if (ConnectorSettings::isTls($settings['scheme'])) {
			unset($live['scheme']);
		}
		// Predis 3 names the default user, which a proxy may not know. Without a password, the user is for `login`.
		if (empty($live['password']) || ($live['username'] ?? null) === 'default') {
			unset($live['username']);
		}
		$settings = $live + $settings;
		if ($predis && empty($settings['host'])) {
			$settings['host'] = '127.0.0.1';
		}
		return new self($name, $settings, [$settings], $predis);
	}

	/**
	 * @param list<array<mixed>> $nodes
	 * @param array<mixed> $options
	 */
	private static function ofSeveral(string $client, string $name, array $nodes, array $options): self
	{
		if (in_array($options['replication'] ?? null, ['sentinel', 'redis-sentinel'], true)) {
			$shared = Arr::only((array) ($options['parameters'] ?? []), ['scheme', 'ssl', 'username']);
			$nodes = array_map(static fn (array $node) => $node + $shared, $nodes);
			return new self($name, ConnectorSettings::ofPredis([], $options), $nodes, true, (string) ($options['service'] ?? ''));
		}
		if ($client !== 'predis') {
			return new self($name, ConnectorSettings::ofPhpredisCluster($nodes[0] ?? [], $options), $nodes, false);
		}
		if (in_array($options['cluster'] ?? null, ['redis', 'redis-cluster'], true)) {
			$seed = Arr::except(array_filter($nodes[0] ?? []), 'scheme');
			return new self($name, ConnectorSettings::ofPredis($seed, $options), $nodes, true);
		}
		if (isset($options['replication'])) {
			$nodes = array_filter($nodes, static fn (array $node) => ($node['role'] ?? $node['alias'] ?? null) === 'master');
		}
		return count($nodes) === 1 ? self::ofServer($client, $name, reset($nodes), $options, []) : throw (new self($name, [], [], true))->problem(
			"has several servers, but its options set neither 'cluster' => 'redis' nor 'replication' => 'sentinel'. "
				. 'Predis therefore shards the keys itself, which redislock does not support. '
				. 'Set lock_connection in config/cache.php to another connection. '
				. 'In a running application, follow docs/laravel/rollouts.md#moving-the-locks for that change',
		);
	}

	/** @param array<string, mixed> $settings */
	private function with(array $settings): self
	{
		return new self($this->name, $settings + $this->settings, $this->nodes, $this->predis, $this->service);
	}

	/** One node that asks for TLS is enough: the password must not go to another in clear. */
	private function usesTls(): bool
	{
		return in_array('rediss', array_map($this->scheme(...), [$this->settings, ...$this->nodes]), true);
	}

	/** @return array<string, string|null> */
	private function sentinelOptions(string $scheme): array
	{
		$this->service !== '' || throw $this->problem(
			'has no `service` option. Set it to the name of the master in Sentinel',
		);
		$sentinel = $this->nodes[0];
		if ($scheme !== $this->scheme($this->settings) || $scheme === 'redis' && $this->usesTls() || $scheme === 'rediss' && isset($sentinel['ssl']) && $this->tlsOptions($sentinel) != $this->tlsOptions($this->settings)) {
			throw $this->problem(
				'uses different TLS settings for Sentinel and for the Redis server, '
					. 'but redislock needs the same for both',
			);
		}
		[$user, $password] = self::login($sentinel);
		$login = $password === '' ? [] : ['sentinel_user' => $user === '' ? null : $user, 'sentinel_password' => $password];
		return ['sentinel' => $this->service] + $login;
	}

	/**
	 * @param array<string, mixed> $connection
	 * @return array{string, string} user and password, empty if there is none
	 */
	private static function login(array $connection): array
	{
		$password = $connection['password'] ?? '';
		if (is_array($password)) {
			return count($password) > 1
				? [(string) ($password['user'] ?? $password[0] ?? ''), (string) ($password['pass'] ?? $password[1] ?? '')]
				: ['', (string) ($password['pass'] ?? $password[0] ?? '')];
		}
		return [(string) ($connection['username'] ?? ''), (string) $password];
	}

	/**
	 * @param array<string, mixed> $node
	 * @return array{string, string} the scheme of a DSN, and what is between the log-in and the database
	 */
	private function address(array $node): array
	{
		$scheme = $this->scheme($node);
		$host = (string) preg_replace('~^[\w.]+://~', '', (string) ($node['host'] ?? ''));
		if ($scheme === 'unix') {
			$path = str_starts_with($host, '/') ? $host : (string) ($node['path'] ?? '');
			$path !== '' || throw $this->problem('has no path for its Unix socket');
			return ['unix', implode('/', array_map(rawurlencode(...), explode('/', $path)))];
		}
		$host !== '' || throw $this->problem('has no host');
		if (preg_match('/^([^:]+|\[.+]):\d+$/D', $host) === 1) {
			// Predis accepts a port in the host, and then ignores the connection's own.
			return [$scheme, $host];
		}
		$host = str_contains($host, ':') ? '[' . trim($host, '[]') . ']' : $host;
		return [$scheme, $host . ':' . (($node['port'] ?? 0) > 0 ? (int) $node['port'] : 6379)];
	}

	/** @param array<string, mixed> $node */
	private function scheme(array $node): string
	{
		$host = (string) ($node['host'] ?? '');
		$schemes = [preg_match('~^([\w.]+)://~', $host, $match) ? $match[1] : null, $node['scheme'] ?? null];
		$scheme = strtolower((string) ($schemes[0] ?? $schemes[1]));
		return match (true) {
			$scheme === 'unix', preg_match('~^([\w.]+://)?/~', $host) === 1 => 'unix',
			array_filter([...$schemes, $node['driver'] ?? null], ConnectorSettings::isTls(...)) !== [] => 'rediss',
			in_array($scheme, ['', 'tcp', 'redis', 'valkey'], true) => 'redis',
			default => throw $this->problem(
				"has the scheme \"$scheme\", which redislock does not support. Use tcp, tls or unix",
			),
		};
	}

	/**
	 * @param array<string, mixed> $connection
	 * @return array<string, string|int>
	 */
	private function tlsOptions(array $connection): array
	{
		try {
			return TlsOptions::forDsn(TlsOptions::of($connection, $this->predis));
		} catch (DomainException $option) {
			throw $this->problem(
				"has the option \"{$option->getMessage()}\" for TLS, which redislock does not support. "
					. 'Configure the same address and database with `servers` in config/cache.php instead',
			);
		}
	}

	private function problem(string $text): InvalidArgumentException
	{
		return new InvalidArgumentException("The Redis connection \"$this->name\" in config/database.php $text");
	}
}
