<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use InvalidArgumentException;
use RedisLock\Tool\Duration;
use Symfony\Component\Config\Definition\Builder\NodeBuilder;
use Symfony\Component\DependencyInjection\Definition;

/**
 * The durations of the bundle's configuration. A literal is read when the container compiles, and an environment
 * variable when a service needs it.
 *
 * @internal
 */
final class Durations
{
	public const DEFAULTS = [
		'connect_timeout' => null,
		'timeout' => null,
		'retry_for' => null,
		'initial_ttl' => 300.0,
		'max_wait' => null,
		'task_lease' => null,
		'messenger.ttl' => 30.0,
		'messenger.renew_for' => 3600.0,
		'messenger.grace' => null,
		'messenger.wait' => 0.0,
		'messenger.min_delay' => 1.0,
		'messenger.max_delay' => 30.0,
		'session.ttl' => 5.0,
		'session.wait' => 30.0,
		'session.renew_for' => null,
	];

	/** Adds the node of a setting. A floatNode would refuse a unit, and a null that somebody writes down. */
	public static function node(NodeBuilder $children, string $setting, string $info): void
	{
		$isNullable = self::DEFAULTS[$setting] === null;
		$read = static function (mixed $value) use ($setting, $isNullable): ?float {
			try {
				if ($value !== null || $isNullable) {
					return self::read($value, $setting);
				}
			} catch (InvalidArgumentException) {
			}
			throw new InvalidArgumentException(sprintf(
				'Expected a number of seconds%s, but got %s. You may add a unit, as in 500ms, 30s, 5m, 2h or 7d.',
				$isNullable ? ' or null' : '',
				json_encode($value, JSON_UNESCAPED_UNICODE),
			));
		};
		$children->scalarNode(str_replace(['messenger.', 'session.'], '', $setting))
			->info($info)
			->defaultValue(self::DEFAULTS[$setting])
			->validate()->always($read);
	}

	/** @throws InvalidArgumentException if it is no duration */
	public static function read(mixed $value, string $setting): ?float
	{
		return match (true) {
			$value === null => self::DEFAULTS[$setting],
			// The container has made numbers of most settings, and a request need not load the reader for those.
			(is_int($value) || is_float($value)) && $value >= 0 => $value,
			default => Duration::seconds($value, "redislock.$setting") ?? self::DEFAULTS[$setting],
		};
	}

	/**
	 * @param array<string, mixed> $config
	 * @return array<string, mixed> each duration, by its setting
	 */
	public static function of(array $config): array
	{
		$values = [];
		foreach (array_keys(self::DEFAULTS) as $setting) {
			$path = explode('.', $setting);
			$values[$setting] = isset($path[1]) ? $config[$path[0]][$path[1]] : $config[$setting];
		}
		return $values;
	}

	/**
	 * Makes a service argument of each duration.
	 *
	 * @param array<string, mixed> $config
	 * @return array<string, mixed>
	 */
	public static function asArguments(array $config): array
	{
		// The only strings that are left are placeholders of environment variables.
		foreach (array_filter(self::of($config), is_string(...)) as $setting => $placeholder) {
			$argument = (new Definition('float', [$placeholder, $setting]))->setFactory([self::class, 'read']);
			$path = explode('.', $setting);
			if (isset($path[1])) {
				$config[$path[0]][$path[1]] = $argument;
			} else {
				$config[$setting] = $argument;
			}
		}
		return $config;
	}
}
