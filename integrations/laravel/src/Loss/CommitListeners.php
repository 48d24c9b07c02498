<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Loss;

use Closure;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\TransactionCommitting;
use RedisLock\Laravel\Writes\FencedPdo;

/**
 * Listeners for TransactionCommitting take the commit for certain: a wallet adds to its cached balance there. So all
 * that can refuse a commit comes before them.
 *
 * @internal
 */
final class CommitListeners
{
	/** @param Closure(Connection): void $checkpoint throws if the transaction must not commit */
	public static function precede(Dispatcher $events, Closure $checkpoint): void
	{
		// Laravel's contract lacks this method. Its fake forwards it.
		$all = static fn (): array => is_callable([$events, 'getRawListeners'])
			? $events->getRawListeners()[TransactionCommitting::class] ?? []
			: [];
		$first = static function (TransactionCommitting $event) use ($all, $checkpoint): void {
			$checkpoint($event->connection);
			// Without other listeners, the check travels with the COMMIT.
			if (count($all()) > 1) {
				self::settle($event->connection);
			}
		};
		// Laravel has no priorities.
		$earlier = $all();
		if ($earlier !== []) {
			$events->forget(TransactionCommitting::class);
		}
		foreach ([$first, ...$earlier] as $listener) {
			$events->listen(TransactionCommitting::class, $listener);
		}
	}

	private static function settle(Connection $connection): void
	{
		$pdo = $connection->getRawPdo();
		if ($pdo instanceof FencedPdo) {
			$pdo->checkEarly();
		}
		Checkpoints::beforeCommitListeners($connection);
	}
}
