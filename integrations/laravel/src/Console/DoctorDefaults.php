<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Console;

use RedisLock\Laravel\Settings;

/**
 * Gives the doctor command the application's timeouts and TTL. The other commands keep the timeouts of php.ini, because
 * one that suits a web request could keep `run` from starting its job.
 *
 * @internal
 */
final class DoctorDefaults
{
	/** @return array<string, string> */
	public static function environment(): array
	{
		$names = ['timeout', 'connect_timeout', 'retry_for'];
		$seconds = array_filter(array_combine($names, array_map(self::seconds(...), $names)), is_float(...));
		$json = json_encode((object) $seconds, JSON_THROW_ON_ERROR | JSON_PRESERVE_ZERO_FRACTION);
		return ['REDISLOCK_TIMEOUTS' => $json];
	}

	/**
	 * @param array<string> $arguments
	 * @return array<string> with --ttl for the shortest TTL in the settings, unless the user has passed that option
	 */
	public static function withTtl(array $arguments): array
	{
		$leases = array_filter([self::seconds('fenced.lease'), self::seconds('task_lease')]);
		$isGiven = preg_grep('/^(--ttl|-t|--$)/', $arguments) !== [];
		return $isGiven || $leases === [] ? $arguments : [...$arguments, '--ttl=' . min($leases)];
	}

	/** @param key-of<Settings::DURATIONS> $name */
	private static function seconds(string $name): ?float
	{
		// An invalid setting is already a finding.
		return rescue(static fn (): ?float => Settings::seconds($name), null, false);
	}
}
