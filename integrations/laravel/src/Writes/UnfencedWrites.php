<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Closure;
use Illuminate\Database\Connection;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Laravel\Support\Reporter;
use RedisLock\LostException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Unfenced;
use RedisLock\Pdo\Writes\Scope;

/**
 * Guards the writes that fenced code makes where no fence table checks them.
 *
 * In production, a refusal could come after a payment and lose its record, so we ask Redis to confirm the lock instead.
 * The lock can still be lost between that answer and the write. In development, we therefore refuse a write that can
 * overwrite data.
 *
 * Neither check applies to unfenced_tables, to Unfenced::run(), or to the writes of a log channel, Telescope, Pulse,
 * spatie/laravel-activitylog and owen-it/laravel-auditing.
 *
 * @internal
 */
final class UnfencedWrites
{
	private const PROBLEM = 'Code under Fenced writes on the connection "%s", which is not fenced';

	private const REMEDY = 'Create the fence table there. If it is not the only connection that this code uses, list '
		. 'them all in redislock.fence_connections, or in fenceWrites() if you call it. If the write needs no '
		. 'protection, list its table in redislock.unfenced_tables, or wrap it in Unfenced::run().';

	/**
	 * @template T
	 * @param Closure(): T $work
	 * @return T
	 */
	public static function checkedOn(Connection $db, Closure $work): mixed
	{
		ConnectionNotes::of($db)->fencedTransactions++;
		try {
			return $work();
		} finally {
			ConnectionNotes::of($db)->fencedTransactions--;
		}
	}

	public static function beforeStatement(Connection $db, string $sql): void
	{
		$isUnfenced = Scope::claimsOn(ConnectionName::of($db)) === []
			&& ConnectionNotes::of($db)->fencedTransactions === 0;
		if ($isUnfenced && Scope::claimsOf(Scope::on(null)) !== []) {
			self::guard($db, $sql);
		}
	}

	public static function guard(Connection $db, string $sql): void
	{
		$statement = OtherStatement::read($db, $sql);
		if (!OtherStatement::mayChangeData($db, $statement)) {
			return;
		}
		// Allow a plain INSERT, because it overwrites nothing, and logs are written that way.
		$overwrites = $statement->mayOverwrite();
		$name = ConnectionName::of($db);
		// Allow a write inside a separate once() on that connection, because our other messages advise exactly that.
		$isInOnce = array_column(array_column(Scope::on($name), 'once'), $name) !== [];
		if ($overwrites && !$isInOnce) {
			$problem = sprintf(self::PROBLEM, $name);
			if (Environment::isDevelopment()) {
				throw new CannotFenceException("$problem. " . self::REMEDY);
			}
			Unfenced::run(static fn () => Reporter::log(new Report('unfenced-write', $problem, self::REMEDY)));
		}
		foreach (Scope::claimsOf(Scope::on(null)) as $claim) {
			$confirm = RunningLock::withClaim($claim)?->confirm;
			if ($confirm !== null && !$confirm() && $overwrites) {
				throw new LostException("The lock was lost before a write on the unfenced connection \"$name\"");
			}
		}
	}
}
