<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use InvalidArgumentException;
use RedisLock\Tool\Duration;

/**
 * Writes one DSN of Redis for the extension. It may have the forms that symfony/cache has for its connections, and that
 * other parts of Symfony take from it: several hosts, sockets, a password without a user, `redis_cluster` and so on.
 * The extension reads these itself, but it refuses the conflicts that this class resolves: two passwords, or two
 * databases.
 *
 * @internal
 */
final class RedisDsn
{
	/** What the extension calls in another way, or decides by itself. */
	private const OPTIONS = [
		'host', 'auth', 'dbindex', 'ssl', 'cluster', 'redis_cluster', 'sentinel', 'redis_sentinel', 'sentinel_master', 'class',
		'failover', 'lazy', 'persistent', 'persistent_id', 'read_timeout', 'retry_interval', 'tcp_keepalive',
		'timeout', 'cluster_command_timeout', 'cluster_relay_context',
	];

	/** PHP's name of an option of TLS => that of a DSN. */
	private const TLS_OPTIONS = [
		'cafile' => 'cafile',
		'capath' => 'capath',
		'local_cert' => 'cert',
		'local_pk' => 'key',
		'peer_name' => 'peer_name',
		'verify_peer' => 'verify_peer',
		'verify_peer_name' => 'verify_peer_name',
		'allow_self_signed' => 'allow_self_signed',
	];

	/** These change neither whom a connection trusts nor whether it is encrypted. */
	private const IGNORED_TLS_OPTIONS = ['capture_peer_cert', 'capture_peer_cert_chain', 'disable_compression', 'SNI_enabled'];

	/**
	 * @param string $scheme redis, rediss or unix
	 * @param string $address what is between the scheme and the options
	 * @param list<string> $pairs the options, each as name=value
	 */
	public static function write(string $scheme, #[\SensitiveParameter] string $address, #[\SensitiveParameter] array $pairs): string
	{
		$ours = array_values(array_filter($pairs, static fn (string $pair) => !in_array(strtok($pair, '[%='), self::OPTIONS, true)));
		parse_str(implode('&', array_diff($pairs, $ours)), $options);
		$sentinel = $options['sentinel'] ?? $options['redis_sentinel'] ?? $options['sentinel_master'] ?? null;
		$auth = ($options['auth'] ?? '') === '' ? [] : (array) $options['auth'];
		$auth = isset($auth['user'], $auth['pass']) ? [$auth['user'], $auth['pass']] : $auth;

		$place = str_starts_with($address, '//') ? substr($address, 2) : $address;
		// A socket path may contain "@", and a login that `auth` replaces may contain "/".
		$at = $scheme === 'unix' && $auth === [] ? strrpos(explode('/', $place)[0], '@') : strrpos("$place/", $scheme === 'unix' ? '@/' : '@');
		[$login, $host] = $at === false ? ['', $place] : [substr($place, 0, $at), substr($place, $at + 1)];
		// For sentinels `auth` is theirs; the servers have the same one if there is no other.
		if ($auth !== [] && ($login === '' || $sentinel === null)) {
			$login = implode(':', array_map(rawurlencode(...), $auth));
		}
		if ($login !== '') {
			$login = (str_contains($login, ':') ? '' : ':') . "$login@";
		}
		$more = array_map(self::host(...), array_keys((array) ($options['host'] ?? [])));
		if ($host === '') {
			$host = array_shift($more) ?? '';
		}
		if ($more !== [] && $sentinel === null && !filter_var($options['cluster'] ?? $options['redis_cluster'] ?? false, FILTER_VALIDATE_BOOL)) {
			throw new InvalidArgumentException(
				'The lock DSN has several hosts, so it must specify their role: add redis_cluster=1 for a cluster, or '
					. 'redis_sentinel=NAME for Sentinel. For a quorum, '
					. 'list several DSNs: redislock://a,redislock://b,redislock://c.',
			);
		}

		$database = ($options['dbindex'] ?? '') === '' ? null : $options['dbindex'];
		$query = ['timeout' => self::timeout($options['timeout'] ?? null), 'db' => $database, 'sentinel' => $sentinel];
		if ($scheme === 'redis' && preg_match('~^(?![/\d]+$)(/.+?)(?:/(\d+)?)?$~D', $host, $path) === 1) {
			[$scheme, $host] = ['unix', $path[1]];
			$query['db'] = $path[2] ?? $query['db'];
		}
		// phpredis turns TLS on when it gets options for it.
		if ($scheme === 'redis' && !empty($options['ssl'])) {
			$scheme = 'rediss';
		}
		if ($sentinel !== null && $auth !== []) {
			$query += ['sentinel_user' => count($auth) > 1 ? $auth[0] : null, 'sentinel_password' => end($auth)];
		}
		if ($scheme === 'rediss') {
			$query += self::tls(is_array($options['ssl'] ?? null) ? $options['ssl'] : []);
		}
		$translated = http_build_query($query, '', '&', PHP_QUERY_RFC3986);
		$all = [...$ours, ...($translated === '' ? [] : [$translated]), ...array_map(static fn (string $seed) => "seed=$seed", $more)];
		return "$scheme://$login$host" . ($all === [] ? '' : '?' . implode('&', $all));
	}

	/** To Symfony's clients 0 or less means "the default", and they know no upper limit. */
	private static function timeout(mixed $value): ?string
	{
		try {
			$seconds = is_numeric($value ?? 0) ? (float) $value : Duration::seconds($value, 'timeout');
		} catch (InvalidArgumentException) {
			// The extension refuses it, and knows what a message may quote.
			return is_string($value) ? $value : '?';
		}
		return $seconds > 0.0 ? (string) round(min(max($seconds, 0.001), 3600.0), 6) : null;
	}

	/** @param string $name host, host:port, or the path of a socket with a colon behind it */
	private static function host(string $name): string
	{
		$colon = strrpos($name, ':');
		[$host, $port] = $colon === false ? [$name, ''] : [substr($name, 0, $colon), rtrim(substr($name, $colon), ':')];
		return (str_contains($host, ':') ? "[$host]" : $host) . $port;
	}

	/**
	 * @param array<string, string> $given
	 * @return array<string, string>
	 */
	private static function tls(array $given): array
	{
		$options = [];
		foreach ($given as $name => $value) {
			$on = filter_var($value, FILTER_VALIDATE_BOOL);
			// Both are what they are here anyway.
			$unverified = !filter_var($given['verify_peer'] ?? true, FILTER_VALIDATE_BOOL);
			if ($name === 'verify_peer_name' && ($on || $unverified) || $name === 'allow_self_signed' && (!$on || $unverified)) {
				continue;
			}
			if (in_array($name, self::IGNORED_TLS_OPTIONS, true)) {
				continue;
			}
			$options[self::TLS_OPTIONS[$name] ?? throw new InvalidArgumentException(sprintf(
				'The DSN option ssl[%s] is not supported. The supported options are: ssl[%s].',
				$name,
				implode('], ssl[', array_keys(self::TLS_OPTIONS)),
			))] = preg_match('/^(verify|allow)_/', $name) === 1 ? self::flag($value) : $value;
		}
		// PHP looks for a key that is not named in the file of the certificate.
		return isset($options['cert']) ? $options + ['key' => $options['cert']] : $options;
	}

	/** A word that is neither true nor false stays, so that the extension refuses it and does not stop verifying. */
	private static function flag(string $value): string
	{
		$on = $value === '' ? null : filter_var($value, FILTER_VALIDATE_BOOL, FILTER_NULL_ON_FAILURE);
		return $on === null ? $value : (string) (int) $on;
	}
}
