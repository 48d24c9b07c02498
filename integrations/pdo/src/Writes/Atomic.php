<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use Closure;
use PDOException;
use RedisLock\Pdo\NotInTransactionException;
use Throwable;

/**
 * A transaction, or a part of the caller's, on a PDO object whose statements we cannot see.
 *
 * Its savepoint does not survive the end of the transaction, so releasing it proves that there was none. PostgreSQL
 * also refuses that after a swallowed error, where COMMIT would silently roll back.
 *
 * @internal
 */
final class Atomic
{
	/** The errors of RELEASE on PostgreSQL, MySQL and SQLite. */
	private const NO_SAVEPOINT = '/\[(3B001|25P01|25P02)]|SAVEPOINT \w+ does not exist|no such savepoint/';

	/** @param Closure(): bool $work */
	public static function run(RawConnection $raw, Closure $work): bool
	{
		$savepoint = 'SAVEPOINT redislock_' . bin2hex(random_bytes(8));
		$isNested = $raw->inTransaction();
		try {
			$raw->send($isNested ? [$savepoint] : ['BEGIN', $savepoint]);
			$undo = $isNested ? ["ROLLBACK TO $savepoint", "RELEASE $savepoint"] : ['ROLLBACK'];
			$result = OnExit::guard($work, static fn () => $raw->sendIfPossible($undo));
			self::end($raw, $isNested ? ["RELEASE $savepoint"] : ["RELEASE $savepoint", 'COMMIT']);
			return $result;
		} catch (Throwable $problem) {
			if ($isNested) {
				try {
					throw $problem;
				} finally {
					// If this throws too, PHP keeps the problem as its cause.
					self::undo($raw, $savepoint, $problem);
				}
			}
			$raw->rollBack();
			if ($raw->inTransaction()) {
				// Galera can answer ROLLBACK with a conflict. PDO then believes in the transaction until a success.
				$raw->rollBack();
			}
			throw $problem;
		}
	}

	/** A caller may catch the problem and go on. If its transaction is gone, its writes would commit one by one. */
	private static function undo(RawConnection $raw, string $savepoint, Throwable $problem): void
	{
		try {
			$raw->send(["ROLLBACK TO $savepoint", "RELEASE $savepoint"]);
		} catch (PDOException $failure) {
			if (preg_match(self::NO_SAVEPOINT, $failure->getMessage()) !== 1) {
				// Such as Galera's conflict, which only one statement hears of.
				throw $failure;
			}
			if (!$problem instanceof PDOException && !$problem instanceof NotInTransactionException) {
				throw new NotInTransactionException(OnceGuard::ENDED);
			}
		}
	}

	/** @param list<string> $statements */
	private static function end(RawConnection $raw, array $statements): void
	{
		try {
			$raw->send($statements);
		} catch (PDOException $problem) {
			throw preg_match(self::NO_SAVEPOINT, $problem->getMessage()) === 1
				? new NotInTransactionException(OnceGuard::ENDED, 0, $problem)
				: $problem;
		}
	}
}
