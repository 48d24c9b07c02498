<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use Doctrine\DBAL\Connection;
use PDO;
use Predis\ClientInterface;
use Redis;
use Symfony\Component\Mailer\Transport\Smtp\SmtpTransport;
use Throwable;
use WeakMap;

/**
 * Cleans up the connections that a handler was using when it lost its lock.
 *
 * @internal
 */
final class Connections
{
	/** @var WeakMap<object, true> */
	private WeakMap $others;

	/** @param iterable<object> $services */
	public function __construct(private readonly iterable $services = [])
	{
		$this->others = new WeakMap();
	}

	/** Adds a connection that is not a service. */
	public function add(object $connection): void
	{
		$this->others[$connection] = true;
	}

	/** @return array<int, int> the nesting level of each database connection, for rollBackTo() */
	public function transactionLevels(): array
	{
		$levels = [];
		foreach ($this->services as $connection) {
			if ($connection instanceof Connection) {
				$levels[spl_object_id($connection)] = $connection->getTransactionNestingLevel();
			}
		}
		return $levels;
	}

	/**
	 * Ends the transactions that a handler left open, which would swallow the writes of later messages.
	 *
	 * @param array<int, int> $levels
	 * @return bool whether there was one
	 */
	public function rollBackTo(array $levels): bool
	{
		$found = false;
		$this->each(static function (object $connection) use ($levels, &$found): void {
			if ($connection instanceof Connection) {
				$open = $connection->getTransactionNestingLevel() - ($levels[spl_object_id($connection)] ?? 0);
				for (; $open > 0; $open--) {
					$found = true;
					$connection->rollBack();
				}
			}
		});
		return $found;
	}

	/** Drops the state of every connection. The clients reconnect on their next use. */
	public function reset(): void
	{
		$this->each(static function (object $connection): void {
			if ($connection instanceof Connection && $connection->isConnected()) {
				self::resetDatabase($connection);
			} elseif ($connection instanceof ClientInterface) {
				$connection->disconnect();
			} elseif ($connection instanceof Redis && $connection->getMode() !== Redis::ATOMIC) {
				// A command of phpredis cannot be interrupted, but a pipeline or a transaction can.
				$connection->discard();
			} elseif ($connection instanceof SmtpTransport) {
				// The server might read QUIT as part of a mail and never reply, so close the socket first.
				$connection->getStream()->terminate();
				$connection->stop();
			}
		});
	}

	/** close() is not enough: a statement in a stack trace keeps the session and its row locks alive. */
	private static function resetDatabase(Connection $connection): void
	{
		try {
			$native = $connection->getNativeConnection();
			if (!$native instanceof PDO) {
				$connection->executeStatement('ROLLBACK');
			} elseif ($native->inTransaction()) {
				$native->rollBack();
			}
		} finally {
			$connection->close();
		}
		// Only a rollback clears DBAL's rollback-only flag.
		$connection->beginTransaction();
		$connection->rollBack();
	}

	/** @param callable(object): void $action */
	private function each(callable $action): void
	{
		$connections = [...$this->services];
		foreach ($this->others as $connection => $_) {
			$connections[] = $connection;
		}
		foreach ($connections as $connection) {
			try {
				$action($connection);
			} catch (Throwable) {
				// Expected of a broken connection. It must not hide the handler's failure or skip the others.
			}
		}
	}
}
