<?php

// Measures how well a worker works. Nothing else may use the servers meanwhile.
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use RedisLock\Client;

const CYCLES = 5;

/** @return array<string, mixed> the commands of some cycles, and for everything else true or what has gone wrong */
function measure(Process $worker, Deployment $deployment, string $kind): array
{
	$result = $worker->run('every kind');
	$seen = [];
	$permits = $deployment instanceof Quorum ? [] : ['a semaphore', 'a shared lock'];
	foreach (['renewed', 'a lock set', ...$permits] as $what) {
		$seen[$what] = is_array($result) ? $result[$what] : $result;
	}
	$seen += measure_waiting($worker, $deployment, isOrdered: $kind !== 'predis' && $kind !== 'quorum');
	return $seen + measure_cycles($worker, $deployment);
}

function measure_cycles(Process $worker, Deployment $deployment): array
{
	// Leave out the first job, which may still read the answer to an earlier command.
	$worker->run('nothing');
	$connections = $deployment->connect();
	send($connections, ['CONFIG RESETSTAT']);
	$results = array_map(fn () => $worker->run('nothing'), range(1, CYCLES));
	$commands = [];
	// Only these, because the servers also count what scripts, sentinels and replicas do.
	foreach (['evalsha', 'eval', 'auth', 'blpop', 'asking', 'cluster.slots', 'role', 'wait'] as $command) {
		$commands[$command] = Deployment::total($connections, "cmdstat_$command:calls");
	}
	$commands['errors'] = Deployment::total($connections, 'errorstat_\w+:count');
	return [
		'all locks obtained' => array_values(array_filter($results, is_string(...)))[0] ?? true,
		'commands' => array_filter($commands),
	];
}

/** The worker waits for a lock, and then a new process waits for it too. */
function measure_waiting(Process $worker, Deployment $deployment, bool $isOrdered): array
{
	$name = $deployment->tag . bin2hex(random_bytes(8));
	$client = new Client($deployment->dsn(), Deployment::PREFIX, timeout: 30.0, persistent: false);
	$holder = $client->lock($name, 120.0);
	$holder->acquire(30.0);
	$connections = $deployment->connect();
	$blocked = fn (int $count) => blocks_within(3.0, $connections, $count);

	$worker->start('nothing', $name, 30.0);
	// A quorum's waiters always poll.
	$seen = $deployment instanceof Quorum ? [] : ['waits without polling' => $blocked(1)];
	if ($isOrdered) {
		$later = new Process('server', $deployment);
		$later->start('nothing', $name, 30.0);
		$blocked(1 + (int) $seen['waits without polling']);
	}
	send($connections, ['CONFIG RESETSTAT']);
	// Give it time to check its lock, which it does once a second.
	usleep(1_300_000);
	$rejoined = Deployment::total($connections, 'cmdstat_blpop:calls');
	$holder->release();
	$result = $worker->finish();
	$seen['gets the lock after a wait'] = is_array($result) ?: $result;
	if ($isOrdered) {
		$seen['keeps its place'] = $rejoined === 0;
		$seen['comes before a later waiter'] = ($result['at'] ?? INF) < ($later->finish()['at'] ?? 0);
	}
	return $seen;
}

/** Whether so many clients block in time. It must not throw, because a worker that polls never blocks. */
function blocks_within(float $seconds, array $connections, int $count): bool
{
	for ($end = hrtime(true) + $seconds * 1e9; hrtime(true) < $end; usleep(20_000)) {
		if (Deployment::total($connections, 'blocked_clients') >= $count) {
			return true;
		}
	}
	return false;
}
