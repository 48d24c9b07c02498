<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Illuminate\Cache\Events\CacheFailedOver;
use Illuminate\Cache\Events\CacheFlushing;
use Illuminate\Cache\Events\ForgettingKey;
use Illuminate\Cache\Events\RetrievingKey;
use Illuminate\Cache\Events\RetrievingManyKeys;
use Illuminate\Cache\Events\WritingKey;
use Illuminate\Cache\Events\WritingManyKeys;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\ConnectionEstablished;
use Illuminate\Database\Events\TransactionCommitted;
use Illuminate\Database\Events\TransactionRolledBack;
use Illuminate\Http\Client\Events\RequestSending;
use Illuminate\Mail\Events\MessageSending;
use Illuminate\Notifications\Events\NotificationSending;
use Illuminate\Queue\Events\JobQueued;
use Illuminate\Queue\Events\QueueFailedOver;
use Illuminate\Queue\Queue;
use Illuminate\Redis\Events\CommandExecuted;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Laravel\Checkpoint\CommitListeners;
use RedisLock\Laravel\Checkpoint\RedisConnections;
use RedisLock\Laravel\Checkpoint\Transactions;
use RedisLock\Laravel\Reload\CurrentRows;
use RedisLock\Laravel\Support\QueryHooks;
use RedisLock\Laravel\Writes\CallbackWatcher;
use RedisLock\Laravel\Writes\ConnectionNotes;
use RedisLock\Laravel\Writes\FencedWrites;
use RedisLock\LostException;

/**
 * Places checkpoints in Laravel, and lets fenced writes, once() and the reload follow its database connections.
 *
 * @internal
 */
final class Hooks
{
	private const EVENTS = [
		CacheFlushing::class,
		ForgettingKey::class,
		RetrievingKey::class,
		RetrievingManyKeys::class,
		WritingKey::class,
		WritingManyKeys::class,
		RequestSending::class,
		MessageSending::class,
		NotificationSending::class,
	];

	public static function register(Dispatcher $events): void
	{
		$events->listen(self::EVENTS, static fn () => Checkpoints::reach());
		$events->listen(ConnectionEstablished::class, static fn ($event) => self::hook($event->connection));
		CommitListeners::precede($events, self::beforeCommit(...));
		$events->listen(TransactionCommitted::class, static function (TransactionCommitted $event): void {
			Transactions::afterCommit($event->connection);
		});
		$events->listen(TransactionRolledBack::class, static function (TransactionRolledBack $event): void {
			Transactions::afterRollback($event->connection);
		});
		$events->listen(JobQueued::class, static fn (JobQueued $event) => Checkpoints::afterDispatch($event));
		$events->listen(CommandExecuted::class, static function (CommandExecuted $event): void {
			RedisConnections::track($event);
			if (RedisConnections::mayStopAfter($event)) {
				Checkpoints::reach();
			}
		});
		// Rethrow a loss, because the failover drivers catch everything and would repeat the operation on their next
		// backend.
		$events->listen([CacheFailedOver::class, QueueFailedOver::class], static function (object $event): void {
			$problem = $event->exception ?? null;
			if ($problem instanceof LostException) {
				throw $problem;
			}
		});
		// This hook is used instead of JobQueueing because it also covers bulk and sync dispatches, and because it runs
		// before the commit for an afterCommit job.
		Queue::createPayloadUsing(static function (): array {
			Checkpoints::reach();
			return [];
		});
	}

	/**
	 * Adds the hooks to Redis, and to those database connections that no event has announced.
	 *
	 * @param array<Connection> $open
	 */
	public static function catchUp(array $open): void
	{
		foreach ($open as $connection) {
			if (!ConnectionNotes::of($connection)->isHooked) {
				self::hook($connection);
			}
		}
		RedisConnections::enableEvents();
	}

	private static function hook(Connection $connection): void
	{
		$notes = ConnectionNotes::of($connection);
		if (!$notes->isHooked) {
			$notes->isHooked = true;
			$connection->beforeExecuting(static function (mixed $query, mixed $bindings, Connection $db): void {
				Checkpoints::reach();
				foreach (QueryHooks::$active as $hook) {
					$hook($db, (string) $query);
				}
				Transactions::beforeStatement($db);
				if (FencedWrites::isUsed()) {
					CallbackWatcher::beforeStatement($db, (string) $query);
					FencedWrites::beforeStatement($db, (string) $query);
				}
				// The reload may still turn its own query into a locking read.
				if ($db->transactionLevel() > 0 && !CurrentRows::isReading()) {
					ConnectionNotes::beforeStatement($db, (string) $query);
				}
			});
			$connection->beforeStartingTransaction(static function (Connection $db): void {
				Checkpoints::handleInterruptions();
				Transactions::beforeBegin($db);
				ConnectionNotes::beforeBegin($db);
				FencedWrites::follow($db);
			});
		}
		// This comes last because it can throw. If the job continues, the hooks above throw again.
		FencedWrites::established($connection);
	}

	private static function beforeCommit(Connection $connection): void
	{
		try {
			Checkpoints::reach(atCommit: true);
			Transactions::beforeCommit($connection);
			FencedWrites::beforeStatement($connection, 'COMMIT');
		} catch (LostException $lost) {
			// After a failed commit Laravel lowers its nesting level, but leaves PDO's transaction open.
			$connection->rollBack(0);
			throw $lost;
		}
	}
}
