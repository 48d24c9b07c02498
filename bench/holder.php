<?php
/* A process that holds many self-renewing locks for batches.php. */
declare(strict_types=1);

namespace Bench;

/** Of all threads. */
function cpu_seconds(): float
{
	$usage = getrusage() ?: throw new \RuntimeException('getrusage() failed');
	return $usage['ru_utime.tv_sec'] + $usage['ru_stime.tv_sec']
		+ ($usage['ru_utime.tv_usec'] + $usage['ru_stime.tv_usec']) / 1e6;
}

function resident_megabytes(): float
{
	return (int) substr((string) strstr((string) file_get_contents('/proc/self/status'), 'RssAnon:'), 8) / 1024;
}

function hold(string $dsn, int $count): void
{
	$client = new \RedisLock\Client($dsn, 'bench:' . getmypid() . ':');
	$locks = [];
	$memory = resident_megabytes();
	$start = cpu_seconds();
	for ($i = 0; $i < $count; $i++) {
		$locks[] = $lock = $client->lock("job-$i", 10.0, autoRelease: false, renewFor: 3600.0);
		$lock->acquire(10.0) ?? throw new \LogicException('the lock was not free');
	}
	$acquired = cpu_seconds();
	tell($acquired - $start);
	sleep(hear());
	$renewing = cpu_seconds() - $acquired;
	$lost = count(array_filter($locks, static fn (\RedisLock $lock): bool => !$lock->isHeld()));
	tell([$renewing, resident_megabytes() - $memory, $lost]);
}
