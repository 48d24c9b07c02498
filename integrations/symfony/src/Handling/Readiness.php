<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Doctrine\DBAL\Driver\Exception as DriverException;
use Doctrine\DBAL\Exception as DbalException;
use LogicException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Symfony\Config\FailureTransports;
use RedisLock\Symfony\Writes\Databases;
use RedisLock\Symfony\Writes\DbalFence;
use Symfony\Component\Messenger\Event\WorkerStartedEvent;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use ValueError;

/**
 * Starts no worker and no handler in an application that is not ready for fenced writes. Without the table, a handler
 * would fail halfway. Without a failure transport, Messenger deletes a message whose writes are refused.
 *
 * An application that sets fence_writes has made its own choice, and does not have this service.
 *
 * @internal
 */
final class Readiness
{
	/** @var array<string, array<string, mixed>> the parameters with which each connection has last had the table */
	private array $checked = [];

	/** @param bool $isNeeded the container knows of a locked message, or of code that uses Fenced or Once */
	public function __construct(
		private readonly Databases $databases,
		private readonly FailureTransports $failureTransports,
		private readonly bool $isNeeded,
	) {
	}

	public function onStart(WorkerStartedEvent $event): void
	{
		if ($this->isNeeded) {
			$this->check($event->getWorker()->getMetadata()->getTransportNames());
		}
	}

	/** Also covers synchronous messages, a tenant's database, and the locks that the container cannot know. */
	public function beforeLock(Work $work): void
	{
		$received = $work->isInWorker() ? $work->envelope?->all(ReceivedStamp::class)[0] ?? null : null;
		$this->check($received === null ? [] : [$received->getTransportName()]);
	}

	/** @param array<string> $transports */
	private function check(array $transports): void
	{
		array_map($this->requireTable(...), $this->databases->names);
		foreach ($transports as $name) {
			if ($this->failureTransports->isMissingFor($name)) {
				throw new LogicException("The transport \"$name\" has no failure transport, so Messenger would delete "
					. 'a message whose writes are refused. ' . FailureTransports::REMEDY);
			}
		}
	}

	private function requireTable(string $name): void
	{
		$connection = $this->databases->connection($name);
		if (($this->checked[$name] ?? null) === $connection->getParams()) {
			return;
		}
		try {
			// Ask now, because PDO forgets the server's version once a query has found the connection dead. DBAL could
			// then not reconnect.
			$connection->getDatabasePlatform();
			DbalFence::of($this->databases->primary($name), $name)->assertTable();
			$this->checked[$name] = $connection->getParams();
		} catch (CannotFenceException | ValueError $cause) {
			throw new CannotFenceException("Writes under a lock are fenced, but the connection \"$name\" is not ready "
				. 'for that. ' . rtrim($cause->getMessage(), '.') . '. To do without fenced writes, set '
				. 'redislock.fence_writes to false. If only your tenants have the table, set it to true.', 0, $cause);
		} catch (DbalException | DriverException $failure) {
			// The database is down, or a middleware has yet to choose it. The handler may not need it at all.
			if ($connection->isTransactionActive()) {
				throw $failure;
			}
		}
	}
}
