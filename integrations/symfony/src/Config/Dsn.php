<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use InvalidArgumentException;
use RedisLock\Tool\Duration;

/**
 * A DSN as it stands in framework.lock, where redis:// means Symfony's own store: redislock://, redislock+tls:// and
 * redislock+unix://. For a quorum several of them, separated by commas. Besides the options of the extension, and those of
 * Symfony's connections to Redis, it can have
 *
 *   prefix       put before every name, instead of redislock.prefix
 *   initial_ttl  the lease of a lock that comes without one
 *   max_wait     how long acquire(true) waits
 *   confirm_release  0: release() does not wait for the reply
 *
 * @internal
 */
final class Dsn
{
	private const SCHEMES = [
		'redislock' => 'redis',
		'redislock+tls' => 'rediss',
		'redislock+unix' => 'unix',
		'redis' => 'redis',
		'rediss' => 'rediss',
		'unix' => 'unix',
		'valkey' => 'redis',
		'valkeys' => 'rediss',
	];
	/** Of a DSN or a list of them, as in the extension. */
	private const MAX_LENGTH = 1024 * 1024;
	private const OPTIONS = ['prefix', 'initial_ttl', 'max_wait', 'confirm_release'];

	/**
	 * @param list<string> $servers as RedisLock\Client takes them
	 * @param array<string, string> $options ours
	 */
	private function __construct(public readonly array $servers, private readonly array $options)
	{
	}

	/** True if it is for us, and not for another store of Symfony. */
	public static function isOurs(string $dsn): bool
	{
		return preg_match('~^redislock(\+\w+)?:~', self::trim(substr($dsn, 0, self::MAX_LENGTH))) === 1;
	}

	public static function parse(#[\SensitiveParameter] string $dsn): self
	{
		if (strlen($dsn) > self::MAX_LENGTH) {
			throw new InvalidArgumentException('The lock DSN is longer than 1 MiB: use the form redislock://host:port.');
		}
		$servers = $options = [];
		foreach (self::split($dsn) as $server) {
			[$address, $query] = explode('?', $server, 2) + [1 => ''];
			[$scheme, $rest] = explode(':', $address, 2) + [1 => ''];
			if (preg_match('~^redislock\+\w+$~D', $scheme) === 1 && !isset(self::SCHEMES[$scheme])) {
				throw new InvalidArgumentException(sprintf(
					'The DSN scheme "%s://" is not supported: use redislock://, redislock+tls:// or redislock+unix://.',
					$scheme,
				));
			}
			$kept = [];
			foreach ($query === '' ? [] : explode('&', $query) as $pair) {
				[$name, $value] = explode('=', $pair, 2) + [1 => ''];
				if (in_array($name, self::OPTIONS, true)) {
					$options[$name] = rawurldecode($value);
				} else {
					$options += $name === 'read_timeout' ? [$name => rawurldecode($value)] : [];
					$kept[] = $pair;
				}
			}
			// Every other spelling is left to the extension, including the host and port redis:6379.
			$servers[] = isset(self::SCHEMES[$scheme]) && preg_match('~^\d+(/\d*)?$~D', $rest) === 0
				? RedisDsn::write(self::SCHEMES[$scheme], $rest, $kept)
				: $address . ($kept === [] ? '' : '?' . implode('&', $kept));
		}
		return new self($servers, $options);
	}

	/**
	 * Splits a quorum into its DSNs. Symfony lets a login and an option have characters that the extension wants
	 * percent-encoded, the comma among them.
	 *
	 * @return list<string>
	 */
	private static function split(#[\SensitiveParameter] string $text): array
	{
		$servers = [];
		$nextDsn = '~,(?=[^\w,]*(?:(?:redis|valkey|unix|tcp|tls|ssl)[\w+]*:[/?]|(?:redis|valkey)[\w+]*:[^,@]*@[/?]))~i';
		foreach (preg_split($nextDsn, self::trim($text)) ?: [] as $part) {
			$part = self::encodeLogin(self::trim(trim(self::trim($part), ',')));
			$length = strcspn($part, '?');
			$part = substr($part, 0, $length) . str_replace(',', '%2C', substr($part, $length));
			$list = array_map(self::trim(...), explode(',', $part));
			array_push($servers, ...array_filter($list, static fn (string $server) => $server !== ''));
		}
		// Separators alone are a mistake, and must not select the server of php.ini.
		return $servers === [] && self::trim($text) !== '' ? [$text] : $servers;
	}

	/** To Symfony, a login is all that stands before the first "@". Here it cannot look like an address. */
	private static function encodeLogin(#[\SensitiveParameter] string $dsn): string
	{
		$address = '/|[^:/?]*:\d+[/?]|\[[\da-f:.]+\]|[^:?@]*\?[^@]*=';
		$encode = static fn (array $match): string => rawurlencode($match[0]);
		$dsn = (string) preg_replace_callback(
			"~^(?:redis|valkey)[\\w+]*+:(?://)?+\\K(?!$address)[^@]*+(?=@)~",
			static fn (array $login) => (string) preg_replace_callback('~[/?#, ]|%(?![\da-f]{2})~i', $encode, $login[0]),
			$dsn,
		);
		// Symfony ignores a fragment.
		return (string) preg_replace('~^(?:redis|valkey)[^#\s]*+\K#[^\s@]*$~D', '', $dsn);
	}

	/** Removes the same blanks and quotes as the extension, which sees neither our scheme nor our options. */
	private static function trim(string $text): string
	{
		$blanks = '~^((?:[ \t\r\n\x0b\0]|\xc2\xa0|\xe2\x80\x8b|\xef\xbb\xbf)++)|(?1)(*SKIP)$~D';
		return (string) preg_replace([$blanks, '~^(?|"([^"]*)"|\'([^\']*)\')$~D', $blanks], ['', '$1', ''], $text);
	}

	/** Whether the DSN has this option, either ours or one that is passed on to the extension. */
	public function has(string $option): bool
	{
		return isset($this->options[$option]) || preg_grep("~[?&]$option=[^&]~", $this->servers) !== [];
	}

	public function prefix(): ?string
	{
		return $this->options['prefix'] ?? null;
	}

	public function initialTtl(): ?float
	{
		return $this->seconds('initial_ttl');
	}

	public function maxWait(): ?float
	{
		return $this->seconds('max_wait');
	}

	/** How long Symfony's own connection waits for a reply; null: as long as PHP's default, negative: forever. */
	public function readTimeout(): ?float
	{
		$value = $this->options['read_timeout'] ?? null;
		return (is_numeric($value) ? (float) $value : $this->seconds('read_timeout')) ?: null;
	}

	public function confirmRelease(): ?bool
	{
		$value = $this->options['confirm_release'] ?? null;
		return match ($value) {
			null => null,
			'1', 'true' => true,
			'0', 'false' => false,
			default => throw new InvalidArgumentException(
				sprintf('The DSN option confirm_release must be 0 or 1. Got "%s".', $value),
			),
		};
	}

	private function seconds(string $option): ?float
	{
		$value = $this->options[$option] ?? null;
		return $value === null ? null : Duration::seconds($value, "$option of a lock's DSN");
	}
}
