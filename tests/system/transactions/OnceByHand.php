<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use Closure;
use RedisLock\Tests\Transactions\Databases\Database;
use RedisLock\Tests\Transactions\Frontends\Frontend;
use Throwable;

/** The control's once(), which keeps its ids in a table of its own. */
final class OnceByHand
{
	public function __construct(private readonly Frontend $frontend, private readonly Database $database)
	{
	}

	public function run(string $id, Closure $callback): bool
	{
		$isNew = null;
		$ofInsertion = null;
		try {
			$this->frontend->transaction(function () use ($id, $callback, &$isNew, &$ofInsertion): void {
				try {
					$isNew = $this->frontend->write($this->database->insertUnlessPresent('done', "'$id'")) === 1;
					if ($isNew) {
						$callback();
					}
				} catch (Throwable $problem) {
					$ofInsertion = $isNew === null ? $problem : null;
					$this->frontend->emptySavepoint();
					throw $problem;
				}
			});
		} catch (Throwable $problem) {
			$isBare = $problem === $ofInsertion && !$this->frontend->convertsErrorOfOnce($id);
			throw $isBare ? self::firstCause($problem) : $problem;
		}
		return $isNew;
	}

	private static function firstCause(Throwable $problem): Throwable
	{
		return $problem->getPrevious() === null ? $problem : self::firstCause($problem->getPrevious());
	}
}
