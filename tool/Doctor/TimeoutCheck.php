<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

/** Whether a command can be waited for longer than a lease lasts. */
final class TimeoutCheck implements Check
{
	public function title(): string
	{
		return 'timeouts are shorter than leases';
	}

	public function findings(Patient $patient): iterable
	{
		foreach ($patient->nodes as $node) {
			foreach (['timeout', 'connect_timeout'] as $name) {
				$seconds = $node->dsn[$name];
				$remedy = "set redislock.$name, or ?$name= in the DSN, to less than a sixth of the shortest lease, or use longer leases; give --ttl if yours is not {$patient->ttl} s";
				if ($seconds >= $patient->ttl) {
					yield Finding::problem(
						'timeout-lease',
						$node->address(),
						"$name is $seconds s, and a lease {$patient->ttl} s: it can expire before redislock gives up one answer",
						$remedy,
					);
				} elseif ($name === 'timeout' && 2 * $seconds > $patient->ttl / 3) {
					yield Finding::warning(
						'timeout-lease',
						$node->address(),
						"a renewal can take 2 × $seconds s, and a lease lasts {$patient->ttl} s: if two renewals fail, the lease ends",
						$remedy,
					);
				}
			}
		}
	}
}
