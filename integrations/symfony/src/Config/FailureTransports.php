<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use RedisLock\Pdo\Console\Finding;

/**
 * Knows whether Messenger would delete a message that fails. If so, an exception from the bundle would lose the
 * message.
 *
 * For example, dispatch() throws if a stamp would drop a protection of the attribute, such as minHold or a longer ttl.
 * It only logs a warning where an exception would lose work: in a worker without a failure transport, and inside once()
 * in production.
 *
 * @internal
 */
final class FailureTransports
{
	public const REMEDY = 'Set framework.messenger.failure_transport. If your broker keeps rejected messages itself, '
		. 'set redislock.fence_writes to true instead.';

	/**
	 * @param Settings $unprotected the DSNs of the transports without a failure transport, by name. The failure
	 *        transports themselves are left out
	 */
	public function __construct(private readonly Settings $unprotected)
	{
	}

	public function isMissingFor(string $transport): bool
	{
		$dsn = $this->unprotected->get($transport);
		// Ignore the sync and in-memory transports, which replace a queue in development and tests, and store no
		// message anyway.
		return is_string($dsn) && preg_match('~^(sync|in-memory)://~', $dsn) !== 1;
	}

	/** @return list<Finding> for doctor, if the application's workers need a failure transport */
	public function findings(): array
	{
		$names = array_filter(array_map(strval(...), $this->unprotected->names()), $this->isMissingFor(...));
		return array_map(static fn (string $name): Finding => new Finding(
			'failure-transport-missing',
			'problem',
			"the transport \"$name\" has no failure transport, so its workers refuse to start",
			self::REMEDY,
		), array_values($names));
	}
}
