<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Requirements;

use LogicException;
use RedisLock;
use RedisLock\Common\Retry\AllLocks;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Printable;

/**
 * The locks that one message or callback needs.
 *
 * @internal
 */
final class Requirement
{
	/** @var non-empty-list<string> in the order in which they are taken, without repetitions */
	public readonly array $names;

	/** The first of those, which stands for the message where any of its locks will do. */
	public readonly string $name;

	/** @param list<mixed> $asListed the names in the order in which the handler gets their locks */
	public function __construct(
		public readonly array $asListed,
		public readonly float $ttl,
		public readonly float $wait,
		public readonly bool $keepForRetry,
		public readonly float $renewFor = 0.0,
		public readonly float $minHold = 0.0,
		public readonly bool $dropIfHeld = false,
		public readonly bool $fenceWrites = false,
	) {
		$this->names = count($asListed) === 1 && is_string($asListed[0]) ? $asListed : AllLocks::sorted($asListed);
		$this->name = $this->names[0];
		if ($this->name === '') {
			throw new LogicException('The lock name must not be empty.');
		}
		if (!Capabilities::hasLocks()) {
			// Sending a message takes no lock. The worker needs the extension, and it checks the limits.
			return;
		}
		if (!($ttl >= RedisLock::MIN_TTL && $ttl <= RedisLock::MAX_TTL)) {
			$this->refuse('TTL', $ttl, sprintf('%s to %d', RedisLock::MIN_TTL, RedisLock::MAX_TTL));
		}
		if (!($renewFor === 0.0 || $renewFor >= $ttl && $renewFor <= RedisLock::MAX_TTL)) {
			$this->refuse('renewFor option', $renewFor, sprintf('0, or between the TTL and %d', RedisLock::MAX_TTL));
		}
		if (!($minHold >= 0.0 && $minHold <= RedisLock::MAX_TTL)) {
			$this->refuse('minHold option', var_export($minHold, true), sprintf('0 to %d', RedisLock::MAX_TTL));
		}
		if (!($wait >= 0.0 && $wait <= RedisLock::MAX_WAIT)) {
			$this->refuse('wait option', $wait, sprintf('0 to %d', RedisLock::MAX_WAIT));
		}
	}

	/** Returns the same options for one of the locks. */
	public function only(string $name): self
	{
		return $this->asListed === [$name] ? $this : new self(
			[$name],
			$this->ttl,
			$this->wait,
			$this->keepForRetry,
			$this->renewFor,
			$this->minHold,
			$this->dropIfHeld,
			$this->fenceWrites,
		);
	}

	private function refuse(string $what, float|string $value, string $range): never
	{
		$name = Printable::text($this->name);
		throw new LogicException(
			sprintf('The %s of the lock "%s" is %s, but it must be %s seconds.', $what, $name, $value, $range),
		);
	}
}
