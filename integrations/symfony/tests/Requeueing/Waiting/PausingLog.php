<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Waiting;

use Fiber;
use Psr\Log\AbstractLogger;
use Stringable;

/** Suspends a worker's fiber when that worker begins to wait for a lock, so that the test can act in the meantime. */
final class PausingLog extends AbstractLogger
{
	public function log($level, string|Stringable $message, array $context = []): void
	{
		if (str_contains((string) $message, 'so the worker waits for lock')) {
			Fiber::suspend();
		}
	}
}
