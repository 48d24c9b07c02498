<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config\Matrix;

use Closure;

/** What happens to one setting, DSN option or argument on one path. */
final class Row
{
	/**
	 * @param array<string, mixed> $config for the Scene
	 * @param Closure(Scene): mixed $action
	 * @param mixed $expected the action's result, or a part of the report or of the exception's message
	 * @param bool $isFinding doctor must report it too
	 */
	private function __construct(
		public readonly string $outcome,
		public readonly array $config,
		public readonly Closure $action,
		public readonly mixed $expected,
		public readonly bool $isFinding = false,
	) {
	}

	/** The action observes the effect, and nothing is reported. */
	public static function applied(array $config, Closure $action, mixed $expected = true): self
	{
		return new self('applied', $config, $action, $expected);
	}

	public static function refused(array $config, Closure $action, string $message): self
	{
		return new self('refused', $config, $action, $message);
	}

	/** The action logs it, and doctor finds it. Without an action, cache:warmup logs it. */
	public static function reported(array $config, ?Closure $action, string $text): self
	{
		$action ??= fn (Scene $scene) => $scene->command('cache:warmup');
		return new self('reported', $config, $action, $text, true);
	}

	/** Doctor finds it, and the action, or else cache:warmup, stays silent. */
	public static function found(array $config, string $text, ?Closure $action = null): self
	{
		$action ??= fn (Scene $scene) => $scene->command('cache:warmup');
		return new self('found', $config, $action, $text, true);
	}

	/** The action logs it. Doctor cannot know of it. */
	public static function logged(array $config, Closure $action, string $text): self
	{
		return new self('reported', $config, $action, $text);
	}
}
