<?php
/* The queue of semaphores: turns beside another build, and the cost of a call as the queue grows. Part of run.php. */
declare(strict_types=1);

require_once __DIR__ . '/../tests/php/include/scripted_lock.inc';

/** @param list<string> $builds */
function measure_permit_builds(array $builds, int $rounds): void
{
	$server = RedisServer::start();
	$redis = $server->connect();
	$code = <<<'PHP'
		$permit = (new RedisLock\Client($argument))->semaphore('api', 5);
		while ($end = hear()) {
			for ($turns = 0; hrtime(true) < $end; $turns++) {
				$permit->synchronized(fn () => null, 60.0);
			}
			tell($turns);
		}
		PHP;
	$workers = [];
	$rates = [];
	$wakeUps = [];
	foreach ($builds as $build) {
		$start = static fn (): Worker => with_php_of($build, static fn (): Worker => new Worker($code, $server->dsn()));
		$workers[$build] = array_map($start, range(1, 30));
	}
	for ($round = 0; $round < $rounds; $round++) {
		foreach ($workers as $build => $group) {
			$redis->must('FLUSHALL');
			$redis->must('CONFIG', 'RESETSTAT');
			$end = hrtime(true) + 1_000_000_000;
			array_map(static fn (Worker $worker) => $worker->tell($end), $group);
			$rates[$build][] = $turns = array_sum(array_map(static fn (Worker $one): int => $one->hear(), $group));
			$wakeUps[$build][] = ($redis->calls()['blpop'] ?? 0) / max($turns, 1);
		}
	}
	$rows = [['five permits, 30 processes', 'turns a second', 'wake-ups for a turn']];
	foreach ($rates as $build => $turns) {
		$rows[] = [$build, number_format(percentile($turns)), sprintf('%.2f', percentile($wakeUps[$build]))];
	}
	table($rows);
}

function measure_queue_growth(): void
{
	$servers = [];
	$locks = [];
	$tickets = [];
	$times = [];
	foreach ([500, 5000] as $length) {
		$servers[] = $server = RedisServer::start();
		$locks[$length] = $lock = new ScriptedLock($server->connect());
		$lock->acquire('holder', [1, 1], false);
		$join = static fn (): string => $lock->acquire('new', [1, 1], true)[2];
		$tickets[$length] = array_map($join, range(1, $length));
	}
	for ($turn = 0; $turn < 300; $turn++) {
		foreach ($locks as $length => $lock) {
			$lock->redis->must('CONFIG', 'RESETSTAT');
			$lock->run('permit_poke', $lock->acquire('new', [1, 1], true)[2], 1, 1);
			$lock->run('permit_release', 'holder', 1, 1);
			$fence = $lock->acquire('holder', [1, 1], true, $tickets[$length][$turn]);
			if (!is_string($fence)) {
				throw new RuntimeException('the head of the queue was refused');
			}
			$times[$length][] = (int) explode('usec=', $lock->redis->info('commandstats')['cmdstat_evalsha'])[1];
		}
	}
	printf(
		"\nWith 5,000 waiters, a handoff takes Redis %.2f times as long as with 500.\n",
		percentile($times[5000]) / percentile($times[500]),
	);
}
