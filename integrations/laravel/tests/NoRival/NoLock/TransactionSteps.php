<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival\NoLock;

use Closure;
use DomainException;
use Illuminate\Database\Connection;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Tests\NoRival\Order;

/** The steps that give transactions their callbacks. */
final class TransactionSteps
{
	public const NAMES = ['add callbacks', 'save each line in a transaction'];

	/** These run further steps in a transaction, or in its callback. */
	public const BLOCKS = [
		'transaction with callbacks', 'rollback with callbacks', 'after rollback', 'callbacks that throw',
		'transaction on another database',
	];

	public function perform(string $name, Order $order, string $place, ?Closure $work = null): mixed
	{
		$report = static fn (string $end) => event("after $end", [$place, DB::transactionLevel()]);
		$throw = static fn (string $end) => [$report($end), throw new DomainException("The $end hook has failed")];
		$isOdd = crc32($place) % 2 === 1;
		return match ($name) {
			'add callbacks' => self::addCallbacks(DB::connection(), $report),
			'save each line in a transaction' => $order->lines->map(static fn ($line, $index) =>
				self::attempt(static fn () => $line->update(['sku' => $place]), $report, $index % 3 === 2)),
			'transaction with callbacks' => self::attempt($work, $report, false),
			'rollback with callbacks' => self::attempt($work, $report, true),
			'after rollback' => self::afterRollback($work, $report),
			'callbacks that throw' => self::attempt($work, $throw, $isOdd),
			'transaction on another database' => self::attempt($work, $report, $isOdd, 'ledger'),
		};
	}

	private static function addCallbacks(Connection $db, Closure $callback): void
	{
		$db->afterCommit(static fn () => $callback('commit'));
		// Laravel 11 has no rollback callbacks.
		if (method_exists($db, 'afterRollBack')) {
			$db->afterRollBack(static fn () => $callback('rollback'));
		}
	}

	private static function afterRollback(Closure $work, Closure $report): string
	{
		$calls = 0;
		$callback = static function (string $end) use ($work, $report, &$calls): void {
			$report($end);
			// Laravel starts on the callbacks again if one of them has a rollback of its own, which would never end.
			if (++$calls === 1) {
				$work();
			}
		};
		return self::attempt(static fn () => null, $callback, true);
	}

	private static function attempt(Closure $work, Closure $callback, bool $fails, ?string $connection = null): string
	{
		try {
			return DB::connection($connection)->transaction(static function ($db) use ($work, $callback, $fails) {
				self::addCallbacks($db, $callback);
				$work();
				return $fails ? throw new DomainException('Out of stock') : 'committed';
			});
		} catch (DomainException $problem) {
			return $problem->getMessage();
		}
	}
}
