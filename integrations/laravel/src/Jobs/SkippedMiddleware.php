<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Jobs;

use Closure;
use Illuminate\Queue\CallQueuedHandler;
use RedisLock\Laravel\Fenced;
use Throwable;

/**
 * Runs the Fenced middleware of a job that the bus runs without middleware, as it does for dispatchNow() and for a job
 * without ShouldQueue. A refusal instead could lose the record of a payment.
 *
 * @internal
 */
final class SkippedMiddleware
{
	/** Enough stack frames to see through the bus's other pipes. */
	private const DEPTH = 40;

	public static function run(object $job, Closure $next): mixed
	{
		// The bus gives most jobs an empty SyncJob. One without InteractsWithQueue never has any.
		if (!isset($job->job) && self::isFromQueue()) {
			return $next($job);
		}
		foreach (array_reverse(self::middlewareOf($job)) as $one) {
			if ($one instanceof Fenced && !$one->isHeldByCaller()) {
				$next = static fn (object $job): mixed => $one->handle($job, $next);
			}
		}
		return $next($job);
	}

	/** @return array<mixed> */
	private static function middlewareOf(object $job): array
	{
		$listed = is_array($job->middleware ?? null) ? $job->middleware : [];
		try {
			return [...method_exists($job, 'middleware') ? $job->middleware() : [], ...$listed];
		} catch (Throwable $problem) {
			// The method may need its queue, or mean something else. Only a failure in Fenced itself counts.
			if (in_array(Fenced::class, array_column(array_slice($problem->getTrace(), 0, 3), 'class'), true)) {
				throw $problem;
			}
			return $listed;
		}
	}

	private static function isFromQueue(): bool
	{
		$frames = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, self::DEPTH);
		$at = (int) array_search('dispatchNow', array_column($frames, 'function'), true);
		// A decorator of the bus adds frames with the same name.
		while (($frames[$at]['function'] ?? null) === 'dispatchNow') {
			$at++;
		}
		return is_a($frames[$at]['class'] ?? '', CallQueuedHandler::class, true);
	}
}
