<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use LogicException;

/**
 * once() has skipped a marked id: the callback's writes are committed, but other work may be missing. No retry changes
 * that. The command redislock:once clears the mark.
 */
final class UnfinishedException extends LogicException
{
	/** @internal */
	public static function of(string $id, string $cause): self
	{
		return new self(sprintf(
			'once() has skipped the id %s, but its work may be unfinished: %s. The callback\'s writes are committed. '
				. 'If it wrote nothing, let it run again with redislock:once --forget. '
				. 'Otherwise do what is missing, then clear the mark with the command redislock:once %s --resolve',
			IdText::quoted($id),
			$cause,
			IdText::asArgument($id),
		));
	}
}
