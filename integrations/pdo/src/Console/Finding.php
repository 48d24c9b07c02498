<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Console;

use JsonSerializable;

/**
 * What a framework's doctor command has found. It is here because this is the lowest package that makes findings.
 *
 * @internal
 */
class Finding implements JsonSerializable
{
	/**
	 * @param string $id as listed in docs/troubleshooting.md
	 * @param 'problem'|'warning'|'hint' $severity a problem makes doctor fail, and so does a warning with --strict
	 * @param string|null $node the database that it concerns
	 */
	public function __construct(
		public readonly string $id,
		public readonly string $severity,
		public readonly string $what,
		public readonly string $remedy,
		public readonly ?string $node = null,
	) {
	}

	/**
	 * @param list<self> $findings
	 * @return array<string, string> the variable in which the command-line tool expects them
	 */
	public static function environment(array $findings): array
	{
		return ['REDISLOCK_FINDINGS' => json_encode($findings, JSON_THROW_ON_ERROR | JSON_INVALID_UTF8_SUBSTITUTE)];
	}

	/** @return array<string, string> */
	public function jsonSerialize(): array
	{
		return array_filter(get_object_vars($this), is_string(...));
	}
}
