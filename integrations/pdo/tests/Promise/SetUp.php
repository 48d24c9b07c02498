<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Promise;

use PDO;

/** One way to set up a connection. Attributes are named as in SetUps::attributesOfThisPhp(). */
final class SetUp
{
	/**
	 * @param array<string, mixed> $options passed to PDO's constructor
	 * @param array<string, mixed> $attributes set on the open connection, where no framework can see them
	 * @param list<string> $settings statements that stand for the server's configuration
	 * @param bool $needsMariaDb MySQL lacks these settings
	 * @param bool $hasReplica a framework sends the reads of a job without a lock to a second connection
	 * @param bool $needsCommit autocommit is off, so each program ends with a COMMIT
	 * @param bool $isQuick it is part of every run
	 */
	public function __construct(
		public readonly array $options = [],
		public readonly array $attributes = [],
		public readonly array $settings = [],
		public readonly bool $needsMariaDb = false,
		public readonly bool $hasReplica = false,
		public readonly bool $needsCommit = false,
		public readonly bool $isQuick = false,
	) {
	}

	public function existsHere(): bool
	{
		return array_diff_key($this->options + $this->attributes, SetUps::attributesOfThisPhp()) === []
			&& !($this->needsMariaDb && getenv('TEST_MYSQL'));
	}

	/** @return array<int, mixed> */
	public function pdoOptions(): array
	{
		return self::byNumber($this->options);
	}

	public function applyTo(PDO $pdo): void
	{
		foreach ($this->settings as $sql) {
			$pdo->query($sql)->fetchAll();
		}
		foreach (self::byNumber($this->attributes) as $attribute => $value) {
			$pdo->setAttribute($attribute, $value);
		}
	}

	private static function byNumber(array $attributes): array
	{
		$numbers = SetUps::attributesOfThisPhp();
		return array_combine(array_map(static fn ($name) => $numbers[$name], array_keys($attributes)), $attributes);
	}
}
