<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint;

use Doctrine\DBAL\Connections\PrimaryReadReplicaConnection;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Writes\Scope;
use WeakMap;

/**
 * Keeps a fenced handler on the primary. After close(), DBAL sends the next read to a replica, which cannot take a
 * claim and may lack the previous holder's writes.
 *
 * @internal
 */
final class DbalPrimary
{
	/** @var WeakMap<PrimaryReadReplicaConnection, string>|null each with its name */
	private static ?WeakMap $watched = null;

	/** @var WeakMap<DbalConnection, true>|null the driver connections that can be fenced */
	private static ?WeakMap $sessions = null;

	public static function watch(string $name, PrimaryReadReplicaConnection $connection): void
	{
		self::$watched ??= new WeakMap();
		self::$watched[$connection] = $name;
	}

	public static function add(DbalConnection $session, ?string $name): void
	{
		self::$sessions ??= new WeakMap();
		if ($name !== null) {
			self::$sessions[$session] = true;
		}
	}

	/** Whether DBAL is opening the first session after a close(), which may be a replica's. */
	public static function isConnecting(string $name): bool
	{
		foreach (self::$watched ?? [] as $connection => $nameOfIt) {
			if ($nameOfIt === $name && !$connection->isConnected()) {
				return true;
			}
		}
		return false;
	}

	/** @return DbalConnection|null the primary's session, if a fenced handler is about to use this replica's */
	public static function insteadOf(DbalConnection $session, ?string $name): ?DbalConnection
	{
		if (self::$watched === null || $name === null || Scope::claimsOn($name) === []) {
			return null;
		}
		foreach (self::$watched as $connection => $nameOfIt) {
			$isOnReplica = $nameOfIt === $name && $connection->isConnected() && !$connection->isConnectedToPrimary();
			if ($isOnReplica && $connection->getNativeConnection() === $session->getNativeConnection()) {
				$connection->ensureConnectedToPrimary();
				return self::sessionOf($connection, $name);
			}
		}
		return null;
	}

	private static function sessionOf(PrimaryReadReplicaConnection $connection, string $name): DbalConnection
	{
		foreach (self::$sessions ?? [] as $session => $_) {
			if ($session->getNativeConnection() === $connection->getNativeConnection()) {
				return $session;
			}
		}
		throw new CannotFenceException("The primary of the connection \"$name\" lacks redislock's DBAL middleware.");
	}
}
