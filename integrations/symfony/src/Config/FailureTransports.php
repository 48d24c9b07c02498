<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Config;

/**
 * Knows whether Messenger would delete a message that fails, and so whether a refusal would lose it.
 *
 * @internal
 */
final class FailureTransports
{
	/** @param Settings $unprotected the DSN of each transport that has no failure transport and is none, by name */
	public function __construct(private readonly Settings $unprotected)
	{
	}

	public function isMissingFor(string $transport): bool
	{
		$dsn = $this->unprotected->get($transport);
		// These two stand in for a queue in development and tests, and keep no message anyway.
		return is_string($dsn) && preg_match('~^(sync|in-memory)://~', $dsn) !== 1;
	}
}
