<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

/** Whether a command can be waited for longer than a lease lasts. */
final class TimeoutCheck implements Check
{
	public function __construct(private readonly ApplicationTimeouts $application)
	{
	}

	public function title(): string
	{
		return 'timeouts are shorter than leases';
	}

	public function findings(Patient $patient): iterable
	{
		yield from $this->application->findings();
		foreach ($patient->nodes as $node) {
			foreach (['timeout', 'connect_timeout'] as $name) {
				$seconds = $node->dsn[$name];
				$setting = $this->application->whereToSet($name, $seconds) ?? "redislock.$name, or ?$name= in the DSN,";
				$remedy = "Use longer TTLs, or set $setting to less than a sixth of your shortest lock TTL. Calls then "
					. "fail sooner when Redis is slow. If your shortest TTL is not {$patient->ttl} s, pass it to "
					. "doctor with --ttl.";
				if ($seconds >= $patient->ttl) {
					yield Finding::problem(
						'timeout-lease',
						$node->address(),
						"$name ($seconds s) is not shorter than the lock TTL ({$patient->ttl} s), so a lock can expire "
							. "while redislock is still waiting for Redis",
						$remedy,
					);
				} elseif ($name === 'timeout' && 2 * $seconds > $patient->ttl / 3) {
					yield Finding::warning(
						'timeout-lease',
						$node->address(),
						"a renewal can take up to twice the timeout of $seconds s, so a lock with a TTL of "
							. "{$patient->ttl} s can expire if two renewals fail",
						$remedy,
					);
				}
			}
		}
	}
}
