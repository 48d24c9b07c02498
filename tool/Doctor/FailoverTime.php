<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

/** Whether a lock that renews itself can outlast a failover. docs/operations/failover.md#a-held-lock has the rule. */
final class FailoverTime
{
	/** With less, a slow command would cause a failover. */
	public const ADVISED_MS = 5000;

	/** A generous time for the servers to agree on the failure, and to promote a replica. */
	private const ELECTION_MS = 5000;

	/**
	 * @param string $setting the one that says how long a master may be silent before its failover begins
	 * @param string $lower the remedy that sets it to ADVISED_MS
	 * @return iterable<Finding>
	 */
	public static function findings(Patient $patient, string $node, string $setting, int $ms, string $lower): iterable
	{
		// A lock survives an outage of just under half its TTL. With a short setting, the election counts for much.
		$needed = max(3 * $ms, 2 * ($ms + self::ELECTION_MS)) / 1000;
		if ($needed <= $patient->ttl) {
			return;
		}
		// An application's shortest lock often need not outlast a failover, so the advised setting must pass --strict.
		$canLower = $ms > self::ADVISED_MS;
		yield new Finding(
			'failover-slow',
			$canLower ? Severity::Warning : Severity::Hint,
			$node,
			"$setting is $ms, so a lock with a TTL of {$patient->ttl} s can be lost before a failed master has been "
				. 'replaced, even if it renews itself',
			"Give the locks that must outlast a failover a TTL of at least $needed s. If your shortest TTL is not "
				. "{$patient->ttl} s, pass it to doctor with --ttl."
				. ($canLower ? " You can also lower the setting, but a command that blocks the master for "
					. "five seconds can then cause a failover. $lower" : ''),
		);
	}
}
