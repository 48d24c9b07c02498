<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Queue;

use BadMethodCallException;
use Closure;
use Illuminate\Queue\Jobs\Job;
use RedisLock\Laravel\Support\Mock;

/**
 * An application's test can give its job a mock of the queue's job. That mock may expect only release(), which is all
 * that WithoutOverlapping calls. A mock from the Double library is never asked, because an unexpected call fails the
 * test even if we catch its exception.
 *
 * @internal
 */
final class MockedJob
{
	/** Returns null unless the argument is one of Laravel's queue jobs, or a mock that is set up to answer like one. */
	public static function filter(mixed $queued): ?Job
	{
		if (!$queued instanceof Job || Mock::isDouble($queued)) {
			return null;
		}
		// Fenced asks every job for its timeout first. A spy or a partial mock answers without an expectation.
		$mayThrow = method_exists($queued, 'mockery_getExpectationsFor')
			&& $queued->mockery_getExpectationsFor('timeout') === null;
		return $mayThrow && self::ask($queued, $queued->timeout(...)) === false ? null : $queued;
	}

	/** Returns false if the call reaches a mock of the queue's job that may not expect it. */
	public static function ask(mixed $queued, Closure $call): mixed
	{
		try {
			return Mock::isDouble($queued) ? false : $call();
		} catch (BadMethodCallException $unexpected) {
			if (!method_exists($unexpected, 'dismiss')) {
				throw $unexpected;
			}
			// Otherwise, Mockery reports the test as risky.
			$unexpected->dismiss();
			return false;
		}
	}
}
