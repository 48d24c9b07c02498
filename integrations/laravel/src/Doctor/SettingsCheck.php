<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Doctor;

use Closure;
use InvalidArgumentException;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Config\ConnectorSettings;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Writes\Databases;
use RedisLock\Pdo\Console\Finding;
use Throwable;

/**
 * Reads every setting of the package as a job or a task would, for the doctor command.
 *
 * @internal
 */
final class SettingsCheck
{
	/** @return list<Finding> */
	public static function findings(LockStores $stores): array
	{
		$readers = [
			Settings::releaseAfter(...),
			Databases::names(...),
			static fn () => Settings::isOn('fence_by_prefix'),
			self::checkLogin(...),
			static fn () => $stores->get(),
		];
		foreach (array_keys(Settings::DURATIONS) as $name) {
			$readers[] = static fn () => Settings::seconds($name);
		}
		$warnings = [];
		foreach (Settings::stores('redislock') as $name => $store) {
			$readers[] = static fn () => Settings::forever($store['forever'] ?? null);
			$readers[] = static fn () => $stores->peek((string) $name)?->client();
			array_push($warnings, ...self::emptyAddress((string) $name, $store));
		}
		$remedy = 'correct the setting in .env or config/. If you cache your configuration, '
			. 'run php artisan config:cache again';
		$problems = array_map(
			static fn (string $what) => new Finding('setting-invalid', 'problem', $what, $remedy),
			array_unique(array_filter(array_map(self::problem(...), $readers))),
		);
		return [...$problems, ...$warnings];
	}

	private static function problem(Closure $reader): ?string
	{
		try {
			$reader();
			return null;
		} catch (Throwable $problem) {
			return $problem->getMessage();
		}
	}

	private static function checkLogin(): void
	{
		$login = config('redislock.login');
		$class = is_string($login) ? preg_replace('/(@|::).*/', '', $login) : null;
		if ($class !== null && !is_callable($login) && !class_exists($class) && !app()->bound($class)) {
			// The value may be a password that was put here by mistake.
			throw new InvalidArgumentException('The setting redislock.login must be null or the name of a class');
		}
	}

	/**
	 * @param array<string, mixed> $store
	 * @return list<Finding>
	 */
	private static function emptyAddress(string $name, array $store): array
	{
		if (!empty($store['servers'])) {
			return [];
		}
		$connection = Settings::name($store['lock_connection'] ?? $store['connection'] ?? 'default');
		$given = config("database.redis.$connection");
		// A cluster is not listed there.
		$server = $given === null ? null : Settings::ifValid(static fn (): array => ConnectorSettings::parse($given));
		$host = $server['host'] ?? null;
		$subject = "the Redis connection \"$connection\"";
		$what = match (true) {
			$server === null || isset($server[0]) || !empty($server['path']) => null,
			empty($host) => config('database.redis.client') === 'predis' ? "$subject has no host" : null,
			!in_array($host, ['127.0.0.1', 'localhost', '::1'], true) => null,
			isset($store['servers']) => "the cache store \"$name\" has an empty `servers` option",
			config("database.redis.$connection.url") === '' => "$subject has an empty `url` option",
			default => null,
		};
		return $what === null ? [] : [new Finding(
			'setting-localhost',
			'warning',
			"$what, so its locks are on localhost, where other machines do not see them",
			'configure the Redis address, or set the environment variable that provides it. If this '
				. 'machine is in use, follow docs/troubleshooting.md#servers-ignore-each-others-locks for that change, '
				. 'because its locks and any queued jobs stay on localhost',
		)];
	}
}
