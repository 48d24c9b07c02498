<?php
declare(strict_types=1);

namespace RedisLock\Tool;

/**
 * A DSN in its parts. For one that RedisLock\Client has accepted: the extension is the one place that says what is
 * wrong with a DSN, and this only has to understand a right one in the same way.
 */
final class Dsn
{
	/** @param array<string, string> $options decoded @param list<string> $seeds host:port of more nodes or sentinels, decoded */
	private function __construct(
		public readonly string $scheme,
		public readonly string $host,
		public readonly int $port,
		public readonly ?string $user,
		#[\SensitiveParameter] public readonly ?string $password,
		public readonly int $database,
		public readonly array $options,
		private readonly array $seeds = [],
		private readonly ?string $impliedName = null,
	) {
	}

	public static function parse(#[\SensitiveParameter] string $dsn): self
	{
		[$scheme, $rest] = explode('://', $dsn, 2);
		[$rest, $query] = explode('?', $rest, 2) + [1 => ''];
		$options = $seeds = [];
		foreach (array_filter(explode('&', $query)) as $option) {
			[$name, $value] = explode('=', $option, 2);
			if ($name === 'seed') {
				$seeds[] = rawurldecode($value);
			} else {
				$options[$name] = rawurldecode($value);
			}
		}
		[$authority, $path] = explode('/', $rest, 2) + [1 => ''];
		$user = $password = null;
		// The last '@': one in a password that was not encoded still means what its owner meant.
		$at = strrpos($authority, '@');
		if ($at !== false) {
			[$user, $password] = array_map(rawurldecode(...), explode(':', substr($authority, 0, $at), 2));
			$user = $user === '' ? null : $user;
			$authority = substr($authority, $at + 1);
		}
		if ($scheme === 'unix') {
			return new self(
				$scheme,
				'/' . rawurldecode($path),
				0,
				$user,
				$password,
				(int) ($options['db'] ?? 0),
				$options,
			);
		}
		[$host, $port] = self::split($authority, isset($options['sentinel']));
		return new self(
			$scheme,
			rawurldecode($host),
			$port,
			$user,
			$password,
			(int) ($path !== '' ? $path : $options['db'] ?? 0),
			$options,
			$seeds,
		);
	}

	/** The same login at another address, as a cluster or a sentinel names it. */
	public function at(string $host, int $port): self
	{
		// Certificates rarely hold addresses, so the name of the DSN is accepted too.
		$name = $this->impliedName ?? (@inet_pton($this->host) === false ? $this->host : null);
		$name = @inet_pton($host) === false ? null : $name;
		$scheme = $this->scheme === 'unix' ? 'redis' : $this->scheme;
		return new self($scheme, $host, $port, $this->user, $this->password, $this->database, $this->options, $this->seeds, $name);
	}

	/** @return non-empty-list<string> the server's certificate must be for one of these */
	public function peerNames(): array
	{
		if (isset($this->options['peer_name'])) {
			return [$this->options['peer_name']];
		}
		return $this->impliedName === null ? [$this->host] : [$this->impliedName, $this->host];
	}

	/** The nodes of a cluster that the DSN names; one for a server alone. @return non-empty-list<self> */
	public function seeds(): array
	{
		return [$this, ...array_map(fn (string $seed): self => $this->at(...self::split($seed, false)), $this->seeds)];
	}

	/** The sentinels that the DSN names, with their own login. They know no databases. @return non-empty-list<self> */
	public function sentinels(): array
	{
		$addresses = [[$this->host, $this->port], ...array_map(fn (string $seed): array => self::split($seed, true), $this->seeds)];
		return array_map(fn (array $address): self => new self(
			$this->scheme,
			$address[0],
			$address[1],
			$this->options['sentinel_user'] ?? null,
			$this->options['sentinel_password'] ?? null,
			0,
			$this->options,
		), $addresses);
	}

	/** As the extension calls this server in QuorumException::$errors. */
	public function address(): string
	{
		return $this->scheme === 'unix' ? $this->host : $this->bracketed() . ":$this->port";
	}

	/** For stream_socket_client(). */
	public function stream(): string
	{
		return match ($this->scheme) {
			'unix' => "unix://$this->host",
			'rediss' => 'ssl://' . $this->address(),
			default => 'tcp://' . $this->address(),
		};
	}

	/** What PHP must know of TLS: the same options as the extension has, and the host name is verified. */
	public function context(?string $peerName = null): array
	{
		if ($this->scheme !== 'rediss') {
			return [];
		}
		$peerName ??= $this->peerNames()[0];
		$verify = !in_array($this->options['verify_peer'] ?? '1', ['0', 'false'], true);
		return ['ssl' => [
			'verify_peer' => $verify,
			'verify_peer_name' => $verify,
			'peer_name' => $peerName,
			'SNI_enabled' => @inet_pton($peerName) === false,
		] + array_filter([
			'cafile' => $this->options['cafile'] ?? null,
			'capath' => $this->options['capath'] ?? null,
			'local_cert' => $this->options['cert'] ?? null,
			'local_pk' => $this->options['key'] ?? null,
		])];
	}

	public function seconds(string $option, float $default): float
	{
		return (float) ($this->options[$option] ?? $default);
	}

	/** A private property would be shown by var_dump() all the same. */
	public function __debugInfo(): array
	{
		return ['address' => $this->address(), 'user' => $this->user, 'database' => $this->database];
	}

	/** @return array{string, int} host and port */
	private static function split(string $address, bool $sentinel): array
	{
		preg_match('/^(?:\[([^]]*)\]|([^:]*))(?::(\d+))?$/', $address, $found, PREG_UNMATCHED_AS_NULL);
		return [(string) ($found[1] ?? $found[2] ?? ''), (int) ($found[3] ?? ($sentinel ? 26379 : 6379))];
	}

	private function bracketed(): string
	{
		return str_contains($this->host, ':') ? "[$this->host]" : $this->host;
	}
}
