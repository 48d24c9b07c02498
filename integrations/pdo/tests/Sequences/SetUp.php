<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

use PDO;

/** A database driver, and the settings of the worker's connection. */
final class SetUp
{
	/**
	 * @param array<int, mixed> $attributes of the PDO object
	 * @param string|null $sql runs at the start of each session
	 * @param bool $hasSubclass the PDO object is a CountingPdo
	 * @param bool $isPlainPhp there is no FencedConnection, so only FenceGuard::once() fences anything
	 */
	private function __construct(
		public readonly string $driver,
		public readonly array $attributes = [],
		public readonly ?string $sql = null,
		public readonly bool $autocommits = true,
		public readonly bool $hasSubclass = false,
		public readonly bool $isPlainPhp = false,
	) {
	}

	/** @return array<string, self> by name */
	public static function all(): array
	{
		$silent = [PDO::ATTR_ERRMODE => PDO::ERRMODE_SILENT];
		$repeatableRead = "SET default_transaction_isolation = 'repeatable read'";
		return [
			'sqlite' => new self('sqlite'),
			'sqlite without exceptions' => new self('sqlite', $silent),
			'sqlite with a subclass' => new self('sqlite', hasSubclass: true),
			'sqlite in plain PHP' => new self('sqlite', isPlainPhp: true),
			'pgsql' => new self('pgsql'),
			'pgsql without exceptions' => new self('pgsql', $silent),
			'pgsql at REPEATABLE READ' => new self('pgsql', sql: $repeatableRead),
			'pgsql in plain PHP' => new self('pgsql', isPlainPhp: true),
			'mysql' => new self('mysql'),
			'mysql without exceptions' => new self('mysql', $silent),
			'mysql without autocommit' => new self('mysql', [PDO::ATTR_AUTOCOMMIT => false], autocommits: false),
			'mysql without autocommit by SQL' => new self('mysql', sql: 'SET autocommit = 0', autocommits: false),
			'mysql in plain PHP' => new self('mysql', isPlainPhp: true),
		];
	}
}
