<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use ArrayObject;
use Closure;
use RedisLock\Pdo\Console\Finding;
use RedisLock\Symfony\Config\Durations;
use RedisLock\Symfony\Requirements\Requirement;
use Throwable;

/**
 * Checks the bundle's settings for `redislock doctor`. It builds the services that use the settings, so that their own
 * validation runs. It takes no lock.
 *
 * @internal
 */
final class SettingsCheck
{
	/**
	 * @param Closure(): ArrayObject<string, mixed> $durations returns the unparsed values, or throws if an
	 *        environment variable is missing
	 * @param list<Closure(): mixed> $services
	 */
	public function __construct(private readonly Closure $durations, private readonly array $services)
	{
	}

	/** @return list<Finding> */
	public function findings(): array
	{
		$problems = [];
		$seconds = [];
		$try = static function (Closure $check) use (&$problems): mixed {
			try {
				return $check();
			} catch (Throwable $problem) {
				$problems[] = $problem->getMessage();
				return null;
			}
		};
		foreach ($try($this->durations) ?? [] as $setting => $value) {
			$seconds[$setting] = $try(static fn (): ?float => Durations::read($value, $setting));
		}
		array_map($try, $this->services);
		if (isset($seconds['messenger.ttl'], $seconds['messenger.wait'], $seconds['messenger.renew_for'])) {
			$ttl = $seconds['messenger.ttl'];
			$renewFor = $seconds['messenger.renew_for'];
			$renewFor = $renewFor > 0.0 ? max($renewFor, $ttl) : 0.0;
			$wait = $seconds['messenger.wait'];
			$try(static fn () => new Requirement(['redislock.messenger'], $ttl, $wait, false, $renewFor));
		}
		return array_map(static fn (string $problem): Finding => new Finding(
			'setting-invalid',
			'problem',
			$problem,
			'correct the setting in config/packages, or in the environment variable that provides it',
		), array_values(array_unique($problems)));
	}
}
