<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use ArrayObject;
use Closure;
use RedisLock\Common\Support\Report;
use Symfony\Component\DependencyInjection\Argument\ServiceClosureArgument;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;
use Throwable;

/**
 * Values of the configuration, for checks that must never fail. An environment variable is only read when a check asks
 * for its value, and counts as null if it is missing or invalid.
 *
 * @internal
 */
final class Settings
{
	/** @param array<mixed> $values a closure returns an ArrayObject with the value */
	public function __construct(#[\SensitiveParameter] private readonly array $values)
	{
	}

	/**
	 * @param string $group names the services that read the environment
	 * @param array<mixed> $values service arguments
	 */
	public static function define(ContainerBuilder $container, string $group, array $values): Definition
	{
		foreach ($values as $name => $value) {
			if ($value instanceof Definition || $container->resolveEnvPlaceholders($value) !== $value) {
				$container->register(".redislock.$group.$name", ArrayObject::class)->addArgument([$value]);
				$values[$name] = new ServiceClosureArgument(new Reference(".redislock.$group.$name"));
			}
		}
		return new Definition(self::class, [$values]);
	}

	public function get(int|string $name): mixed
	{
		$value = $this->values[$name] ?? null;
		try {
			return $value instanceof Closure ? $value()[0] : $value;
		} catch (Throwable) {
			// The service that needs the value throws the same exception, and SettingsCheck shows it to doctor.
			return null;
		}
	}

	/** @return list<mixed> */
	public function all(): array
	{
		return array_map($this->get(...), array_keys($this->values));
	}

	/** @return list<int|string> */
	public function names(): array
	{
		return array_keys($this->values);
	}

	/** The report about a setting that has no effect at all. */
	public static function ignored(string $setting, string $why, string $remedy): Report
	{
		$what = "redislock.$setting is ignored, because $why";
		return new Report('setting-ignored', $what, "$remedy, or remove the setting.");
	}

	/** redislock.dsn, as one string. */
	public function dsn(): string
	{
		return implode(',', (array) $this->get('dsn'));
	}
}
