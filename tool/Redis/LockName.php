<?php

declare(strict_types=1);

namespace RedisLock\Tool\Redis;

use Closure;
use RedisLock\ServerException;
use RedisLock\Tool\Support\Text;
use RedisLock\Tool\Support\UsageError;
use ValueError;

/**
 * Finds the lock that an argument names. A name that is copied from a list has \xNN for some bytes, whereas a name from
 * JSON or from a program may contain those four characters itself.
 */
final class LockName
{
	/** @throws UsageError if the argument could mean two locks */
	public static function read(string $argument, Context $context): string
	{
		return self::choose($argument, static function () use ($argument, $context): bool {
			try {
				$seen = $context->client()->inspect($argument);
			} catch (ValueError) {
				// With its codes, the name is too long for a lock.
				return false;
			} catch (ServerException $refusal) {
				return $refusal->redisCode === 'WRONGTYPE' ? true : throw $refusal;
			}
			return $seen['held'] || $seen['waiters'] || $seen['fence'] !== null;
		});
	}

	/**
	 * The same for a command whose Redis user may not run scripts.
	 *
	 * @throws UsageError|NoAnswer|RespError
	 */
	public static function readOnly(string $argument, Context $context): string
	{
		return self::choose($argument, static function () use ($argument, $context): bool {
			$state = $context->reader()->state($argument);
			return $state->held() || $state->waiters || $state->fence !== null;
		});
	}

	/** @param Closure(): bool $isKnown whether a lock has the argument itself as its name, or had it recently */
	private static function choose(string $argument, Closure $isKnown): string
	{
		$name = Text::parse($argument);
		// A code that no list would show has not been copied from a list, even if Redis has forgotten that lock.
		if ($name === $argument || (Text::printable($name) === $argument && !$isKnown())) {
			return $name;
		}
		throw new UsageError(
			'the name is ambiguous, because \xNN can stand for one byte or for these four characters. If you mean the '
				. 'characters, as in a name from --json, write ' . Text::printable($argument) . '. Otherwise, pass the '
				. 'byte itself instead of its code',
		);
	}
}
