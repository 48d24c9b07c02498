<?php

declare(strict_types=1);

// What compare.php and cold.php need to start their processes.

namespace RedisLock\Bench\Grown;

use RuntimeException;

const COLUMNS = ['control', 'this tree'];

/** @return list<string> */
function php(): array
{
	return [
		...explode("\n", trim((string) getenv('BENCH_PHP'))),
		// Code from the file cache runs at another speed than code that has just been compiled.
		'-d', 'opcache.file_cache=', '-d', 'opcache.file_cache_only=0', '-d', 'opcache.file_update_protection=0',
		'-d', 'redislock.timeout=30', '-d', 'memory_limit=-1',
	];
}

/** @return resource the process, which proc_close() ends */
function startRelay(Database $database, int $microseconds = 0): mixed
{
	// The relay would end if PHP closed its input.
	static $pipes;
	$arguments = [$database->relaySocket, $database->socket, $database->relayCounts, (string) $microseconds];
	$relay = proc_open([...php(), __DIR__ . '/relay.php', ...$arguments], [['pipe', 'r']], $pipes)
		?: throw new RuntimeException('The relay has not started');
	while (!is_file($database->relayCounts) && proc_get_status($relay)['running']) {
		usleep(10_000);
	}
	return $relay;
}
