--TEST--
A released lock stays free when the kernel delivers its first acquire after an outage
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif_slow.inc';
require __DIR__ . '/namespace.inc';
if (namespace_command() === null) {
	echo 'skip no network namespace can be made here';
}
?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/namespace.inc';

enter_namespace();

// A call with a wait always has time for a deadline, however busy the machine is.
const WORKER = <<<'PHP'
	[$dsn, $prefix, $kind] = $argument;
	$client = new RedisLock\Client($dsn, $prefix);
	$lock = match ($kind) {
		'permit' => $client->semaphore($kind, 2, 3600.0),
		'set' => $client->locks([$kind, 'second of the set'], 3600.0),
		default => $client->lock($kind, 3600.0),
	};
	$acquire = fn () => $kind === 'reader' ? $lock->acquireRead(60.0) : $lock->acquire(60.0);
	tell($acquire() && $lock->release());
	hear();
	if ($kind !== 'token') {
		tell($acquire() && $lock->release());
		exit;
	}
	try {
		$lock->acquire(60.0, 'owner');
		tell(false);
	} catch (RedisLock\UncertainException) {
		tell(true);
	}
	PHP;

$server = RedisServer::start(tcp: true);
$redis = $server->connect();
$ports = function () use ($redis): array {
	preg_match_all('/ addr=127\.0\.0\.1:(\d+)/', $redis->must('CLIENT', 'LIST'), $found);
	return $found[1];
};
$scripts = function () use ($redis): int {
	preg_match_all('/^cmdstat_eval(?:sha)?:calls=(\d+)/m', $redis->must('INFO', 'commandstats'), $found);
	return array_sum($found[1]);
};

$workers = [];
foreach (['lock', 'reader', 'permit', 'set', 'token'] as $kind) {
	$workers[$kind] = new Worker(WORKER, [$server->tcpDsn(), prefix(), $kind]);
	same(true, $workers[$kind]->hear(), "$kind: the worker has a connection, and Redis knows the script");
}
// Only the open connections lose their packets, so each repeat succeeds on a new connection.
foreach ($ports() as $port) {
	run_or_fail("iptables -A INPUT -p tcp --sport $port -j DROP");
}
foreach ($workers as $worker) {
	$worker->tell('go');
}
$before = [];
foreach ($workers as $kind => $worker) {
	same(true, $worker->hear(), "$kind: the worker has finished with the lock");
	same(['output' => '', 'status' => 0], $worker->end(), "$kind: the worker has ended");
	$before[$kind] = lock_state($kind, $redis);
}
require_dropped_packets();

$scriptsBefore = $scripts();
run_or_fail('iptables -F');
wait_until(fn () => $ports() === [], 'the kernel delivers what is left of the closed connections', 120.0, 0.02);
check($scripts() >= $scriptsBefore + count($workers), 'the late acquires have arrived');
foreach ($before as $kind => $state) {
	// Any grant would leave a new fencing token behind, even if the release still followed it.
	same($state, lock_state($kind, $redis), "$kind: the late acquire changes nothing");
	same(0, $redis->must('EXISTS', lock_key($kind)), "$kind: the lock is free");
}
done();
--EXPECT--
26 checks passed
