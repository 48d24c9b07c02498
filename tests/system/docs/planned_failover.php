<?php

/*
 * Runs the manual's commands for a planned Sentinel failover while workers acquire locks and queue jobs.
 * No grant and no job may be lost.
 *
 *   php planned_failover.php PAGE
 *
 * One failover, or 20 with TEST_LONG. TEST_PHP_EXTRA_ARGS has the options of PHP for the workers.
 */

declare(strict_types=1);

require __DIR__ . '/../../php/include/process.inc';
require __DIR__ . '/../../php/include/sentinel.inc';

const PASSWORD = 'p@ss:/word';

const WORKER = <<<'PHP'
	$client = new RedisLock\Client($argument, prefix());
	for ($i = 0, $grants = [];; $i++) {
		try {
			$lock = $client->lock(getmypid() . ":$i", 3600.0, autoRelease: false);
			if ($lock->acquire() !== null) {
				$grants[lock_key($lock->name)] = $lock->token();
			}
		} catch (RedisLock\FailureException) {
		}
		[$read, $none] = [[STDIN], []];
		if (stream_select($read, $none, $none, 0, 10_000) === 1) {
			hear();
			tell($grants);
			$grants = [];
		}
	}
	PHP;

// Like a framework's queue, it keeps its connection until a command fails.
const PRODUCER = <<<'PHP'
	$redis = new RespConnection("tcp://127.0.0.1:$argument[0]", 120.0);
	$redis->must('AUTH', $argument[1]);
	$jobs = [];
	try {
		do {
			$job = uniqid('job-');
			$redis->must('RPUSH', 'queue', $job);
			if (array_push($jobs, $job) === 1) {
				tell('queued');
			}
			usleep(10_000);
		} while (true);
	} catch (RuntimeException) {
		tell($jobs);
	}
	PHP;

/** The grants that this server does not have. */
function missing(array $grants, RedisServer $server): array
{
	$stored = $grants === [] ? [] : $server->connect()->must('MGET', ...array_keys($grants));
	return array_diff_assoc($grants, array_combine(array_keys($grants), $stored));
}

/** Adds to $grants until each worker has got a new lock from this master. */
function await_grants(array $workers, RedisServer $master, array &$grants): void
{
	foreach ($workers as $worker) {
		$grants += $worker->ask('grants');
		wait_until(function () use ($worker, $master, &$grants): bool {
			$new = $worker->ask('grants');
			$grants += $new;
			return count(missing($new, $master)) < count($new);
		}, 'a worker locks on the master', every: 0.05);
	}
}

/** Returns the new master. On a busy machine, the commands or the sentinel may give up, and the old master stays. */
function fail_over(Watched $watched, string $commands): RedisServer
{
	$old = $watched->master();
	$sentinel = $watched->sentinels[0];
	// The master's URL has the form of the checklist's.
	$url = $old->tcpDsn(':' . rawurlencode(PASSWORD), '/0');
	$variables = "MASTER=$url SENTINEL=redis://127.0.0.1:$sentinel->port";
	$isOver = fn () => !preg_grep('/in_progress/', $sentinel->connect()->must('SENTINEL', 'MASTER', Watched::NAME));
	for ($try = 0; $try < 5; $try++) {
		$said = shell_exec("$variables sh -c " . escapeshellarg($commands) . ' 2>&1');
		wait_until(fn () => $watched->master() !== $old || $isOver(), 'the failover ends', 60.0, 0.02);
		if ($watched->master() !== $old) {
			return $watched->master();
		}
	}
	throw new RuntimeException("the commands replace no master: $said");
}

if (!preg_match('/^#+ A planned failover$.*?^```sh\n(.*?)^```/ms', file_get_contents($argv[1]), $found)) {
	throw new RuntimeException("$argv[1] has no commands for a planned failover");
}
$commands = str_replace('mymaster', Watched::NAME, $found[1]);
$rounds = getenv('TEST_LONG') ? 20 : 1;

$watched = new Watched(downAfter: 5000);
foreach ($watched->sentinels as $sentinel) {
	$sentinel->connect()->must('SENTINEL', 'SET', Watched::NAME, 'failover-timeout', 30_000);
}
foreach ($watched->servers as $server) {
	$server->connect()->must('CONFIG', 'SET', 'masterauth', PASSWORD);
	$server->connect()->must('CONFIG', 'SET', 'requirepass', PASSWORD);
	$server->password = PASSWORD;
}
foreach ($watched->sentinels as $sentinel) {
	$sentinel->connect()->must('SENTINEL', 'SET', Watched::NAME, 'auth-pass', PASSWORD);
}
$login = ':' . rawurlencode(PASSWORD);
// The long timeout outlasts the pause, after which the old master would still answer.
$workers = array_map(
	fn (string $options) => new Worker(WORKER, $watched->dsn($login, $options)),
	['', 'replicas=1', 'timeout=30', 'replicas=1&timeout=30'],
);
$job = (new RedisLock\Client($watched->dsn($login), prefix()))->lock('long job', 30.0, renewFor: 3600.0);
$job->acquire(30.0);
$grants = [lock_key($job->name) => $job->token()];

for ($round = 1; $round <= $rounds; $round++) {
	// Also until the last pause has ended, and the old master is a replica.
	$watched->settle();
	$old = $watched->master();
	await_grants($workers, $old, $grants);
	$producer = new Worker(PRODUCER, [$old->port, PASSWORD]);
	$producer->hear();
	$new = fail_over($watched, $commands);
	$lost = array_diff($producer->hear(), $new->connect()->must('LRANGE', 'queue', 0, -1));
	same(0, count($lost), "failover $round: jobs that were lost");
	await_grants($workers, $new, $grants);
	same(0, count(missing($grants, $new)), "failover $round: grants that were lost");
	same(true, $job->isHeld(), "failover $round: a running job keeps its lock");
}
echo "$rounds failovers, ", count($grants), " grants\n";
done();
exit(min(1, Checks::$failed));
