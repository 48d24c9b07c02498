<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Requirements;

use LogicException;
use RedisLock;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Printable;

/**
 * The lock that one message needs.
 *
 * @internal
 */
final class Requirement
{
	public function __construct(
		public readonly string $name,
		public readonly float $ttl,
		public readonly float $wait,
		public readonly bool $keepForRetry,
		public readonly float $renewFor = 0.0,
		public readonly float $minHold = 0.0,
		public readonly bool $dropIfHeld = false,
		public readonly bool $fenceWrites = false,
	) {
		if ($name === '') {
			throw new LogicException('The lock name must not be empty.');
		}
		if (!Capabilities::hasLocks()) {
			// Sending a message takes no lock. The worker needs the extension, and it checks the limits.
			return;
		}
		if (!($ttl >= RedisLock::MIN_TTL && $ttl <= RedisLock::MAX_TTL)) {
			throw new LogicException(sprintf(
				'The TTL of the lock "%s" is %s, but it must be %s to %d seconds.',
				Printable::text($name),
				$ttl,
				RedisLock::MIN_TTL,
				RedisLock::MAX_TTL,
			));
		}
		if (!($renewFor === 0.0 || $renewFor >= $ttl && $renewFor <= RedisLock::MAX_TTL)) {
			throw new LogicException(sprintf(
				'The renewFor option of the lock "%s" is %s, but it must be 0, or between the TTL and %d seconds.',
				Printable::text($name),
				$renewFor,
				RedisLock::MAX_TTL,
			));
		}
		if (!($minHold >= 0.0 && $minHold <= RedisLock::MAX_TTL)) {
			throw new LogicException(sprintf(
				'The minHold option of the lock "%s" is %s, but it must be 0 to %d seconds.',
				Printable::text($name),
				var_export($minHold, true),
				RedisLock::MAX_TTL,
			));
		}
		if (!($wait >= 0.0 && $wait <= RedisLock::MAX_WAIT)) {
			throw new LogicException(sprintf(
				'The wait option of the lock "%s" is %s, but it must be 0 to %d seconds.',
				Printable::text($name),
				$wait,
				RedisLock::MAX_WAIT,
			));
		}
	}
}
