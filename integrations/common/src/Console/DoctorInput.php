<?php

declare(strict_types=1);

namespace RedisLock\Common\Console;

/**
 * Gives doctor the application's timeouts and its shortest TTL, so that it does not approve those of php.ini instead.
 * The other commands keep php.ini's timeouts, because one that suits a web request could keep `run` from starting.
 *
 * @internal
 */
final class DoctorInput
{
	/**
	 * For a shorter TTL, doctor would ask for less than the default timeout. That would do harm, because the packages
	 * stop waiting out stalls as soon as a timeout is set.
	 */
	private const SHORT_TTL = 6.0;

	public const OTHER_COMMANDS = [
		'bench', 'help', 'inspect', 'ls', 'quorum-init', 'raise-fence', 'release', 'run', 'top', 'watch',
	];

	/** @param array<string, float> $timeouts those that the application sets, by their names in php.ini */
	public function __construct(private readonly array $timeouts)
	{
	}

	/**
	 * @param array<string> $words the command line
	 * @return string|null the command of the CLI that it runs. Later words are arguments, such as a lock named "doctor"
	 */
	public static function command(array $words): ?string
	{
		return current(array_intersect($words, ['doctor', ...self::OTHER_COMMANDS])) ?: null;
	}

	/**
	 * Whether the line is `run` with the application's servers and prefix. The words after "--" belong to the job.
	 *
	 * @param array<string> $words the command line
	 */
	public static function runsOnApplicationLocks(array $words): bool
	{
		$options = array_slice($words, 0, (int) array_search('--', array_values($words), true) ?: null);
		return self::command($words) === 'run' && preg_grep('/^(-[ps]|--prefix|--servers)/', $options) === [];
	}

	/** @return array<string, string> */
	public function environment(): array
	{
		$json = json_encode($this->timeouts, JSON_THROW_ON_ERROR | JSON_PRESERVE_ZERO_FRACTION);
		return $this->timeouts === [] ? [] : ['REDISLOCK_TIMEOUTS' => $json];
	}

	/**
	 * @param list<string> $words the command line
	 * @param list<mixed> $ttls the TTLs in the application's settings, with null for those that are not in use
	 * @return list<string> the same line with --ttl, unless the user has passed it or runs another command
	 */
	public function withTtl(array $words, array $ttls): array
	{
		$least = ($this->timeouts['timeout'] ?? 1.0) > 1.0 ? 0.0 : self::SHORT_TTL;
		$ttls = array_filter($ttls, static fn (mixed $ttl): bool => $ttl > 0 && $ttl >= $least);
		if (self::command($words) === 'doctor' && $ttls !== [] && preg_grep('/^(-v*t|--ttl)/', $words) === []) {
			// The CLI would refuse an invalid TTL, and not get to show the package's finding about it.
			$ttl = max(0.01, min(86400.0, min($ttls)));
			array_splice($words, (int) array_search('doctor', $words, true) + 1, 0, ["--ttl=$ttl"]);
		}
		return $words;
	}
}
