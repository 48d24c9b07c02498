<?php
/* Locks that are renewed in the background, and code that loses them. */
declare(strict_types=1);

require_once __DIR__ . '/../include/process.inc';

/** Uses the processor for so long: PHP notices an interrupt meanwhile. */
function work(float $seconds): void
{
	for ($end = hrtime(true) + (int) ($seconds * 1e9); hrtime(true) < $end;);
}

/** The threads of this process. */
function threads(): int
{
	return count(glob('/proc/self/task/*'));
}

/**
 * Somebody takes the lock away. With the extension: an exception in the middle of it would leave the connection of redis()
 * with an answer that nobody has read.
 */
function take_away(string ...$names): void
{
	static $client = null;
	$client ??= client();
	array_map($client->forceRelease(...), $names);
}

/** The same, and this returns when its owner could know. */
function lose(RedisLock $lock): void
{
	take_away($lock->name);
	while ($lock->isHeld());
	// The thread brings it up every 10 ms.
	work(0.03);
}

/** Makes $call throw the previous exception of its interruption, which names the lock. */
function unwrapped(callable $call): Closure
{
	return function () use ($call): mixed {
		try {
			return $call();
		} catch (RedisLock\LostException $lost) {
			throw $lost->getPrevious() ?? $lost;
		}
	};
}
