<?php

declare(strict_types=1);

namespace RedisLock\Worker;

use Closure;
use RedisLock\FailureException;

/**
 * Retries the release of a lock whose lease the caller knows.
 *
 * If the lease ends meanwhile, a missing lock proves nothing. That counts as a loss after an outage, in which a
 * failover may have given the lock away. If Redis has only refused us, the refusal is thrown instead.
 *
 * @internal
 */
final class Release
{
	/**
	 * @param Closure(): bool $release must release by owner token
	 * @param bool $wasHeld false: the caller knows that the lease was over before the first try
	 * @param Closure(): bool $isHeld whether the lease still lasts
	 * @return bool false: the lock was lost. True also if an unanswered try may have released it
	 */
	public static function run(Retry $retry, Closure $release, bool $wasHeld, Closure $isHeld): bool
	{
		$began = hrtime(true);
		try {
			return $release();
		} catch (FailureException $failure) {
			return self::resume($retry, $failure, $release, $wasHeld, $isHeld, (hrtime(true) - $began) / 1e9);
		}
	}

	/**
	 * Continues after a first release that has failed. The other parameters are those of run() and Retry::resume().
	 *
	 * @param Closure(): bool $release
	 * @param Closure(): bool $isHeld
	 */
	public static function resume(
		Retry $retry,
		FailureException $failure,
		Closure $release,
		bool $wasHeld,
		Closure $isHeld,
		float $took = INF,
	): bool {
		$wasOnlyRefused = Refusal::is($failure);
		$hasEnded = false;
		$again = static function (bool $mayHaveRun) use ($release, $wasHeld, $isHeld, &$wasOnlyRefused, &$hasEnded) {
			$hasEnded = $wasHeld && !$isHeld();
			try {
				return $release() || ($mayHaveRun && $wasHeld);
			} catch (FailureException $next) {
				$wasOnlyRefused = $wasOnlyRefused && Refusal::is($next);
				throw $next;
			}
		};
		$released = $retry->resume($failure, $again, $took);
		return !$released && $hasEnded && $wasOnlyRefused ? throw $failure : $released;
	}
}
