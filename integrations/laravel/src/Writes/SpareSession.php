<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Closure;
use Illuminate\Database\Connectors\ConnectionFactory;
use PDO;
use ReflectionFunction;

/**
 * Keeps the session in which TableAccess has found the fence table, so that the job need not open a second one. The
 * job only gets it if Laravel is about to connect with exactly the same settings.
 *
 * @internal
 */
final class SpareSession
{
	/** The server or a firewall may have closed an older session. */
	private const SECONDS_TO_KEEP = 5;

	private static ?self $kept = null;

	/** @param array<mixed> $origin */
	private function __construct(
		private readonly PDO $pdo,
		private readonly array $origin,
		private readonly int $expiresAt,
	) {
	}

	/** @param Closure $connect the one that has opened the session */
	public static function keep(PDO $pdo, Closure $connect): void
	{
		$origin = self::origin($connect);
		self::$kept = $origin === null ? null : new self($pdo, $origin, hrtime()[0] + self::SECONDS_TO_KEEP);
	}

	/** Returns the session if the closure would open one like it, and otherwise closes it. */
	public static function take(Closure $connect): ?PDO
	{
		$kept = self::$kept;
		self::close();
		return $kept !== null && hrtime()[0] < $kept->expiresAt && $kept->origin === self::origin($connect)
			? $kept->pdo
			: null;
	}

	public static function close(): void
	{
		self::$kept = null;
	}

	/** @return array<mixed>|null what decides the session. It is null if the application's own code has a say */
	private static function origin(Closure $connect): ?array
	{
		$closure = new ReflectionFunction($connect);
		$settings = $closure->getClosureUsedVariables()['config'] ?? null;
		$isStock = get_debug_type($closure->getClosureThis()) === ConnectionFactory::class
			&& isset($settings['driver']) && !app()->bound("db.connector.{$settings['driver']}");
		// A child process must not use its parent's socket.
		return $isStock ? [$settings, getmypid()] : null;
	}
}
