--TEST--
Behind Sentinel, an acquire with a retry_for of 0 fails at once, but still finds a master that has been replaced
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';
require __DIR__ . '/../include/sentinel.inc';

$watched = new Watched(downAfter: 600000);
$master = $watched->master();
// With this timeout, a call that uses its time limit would outlast the test.
$lock = $watched->client('timeout=3000', retryFor: 0.0)->lock('page', 3600.0);
// Another DSN has its own record of the master.
$idle = (new RedisLock\Client($watched->dsn(first: 1), prefix(), retryFor: 0.0))->lock('idle', 3600.0);
check($lock->acquire() > 0 && $lock->release() && $idle->acquire() > 0 && $idle->release(), 'the master is up');
$held = $watched->client(timeout: 0.5, retryFor: 0.0)->lock('held', 3600.0);
$held->acquire();

$master->kill();
throws(RedisLock\ConnectionException::class, fn () => $lock->acquire(), 'without a wait');
throws(RedisLock\ConnectionException::class, fn () => $lock->acquire(3000.0), 'with a wait');
$patient = $watched->client(timeout: 0.5, retryFor: 0.1)->lock('patient', 3600.0);
$calls = ['renew' => $held->renew(...), 'release' => $held->release(...), 'retry_for=0.1' => $patient->acquire(...)];
foreach ($calls as $what => $call) {
	$began = hrtime(true);
	throws(RedisLock\FailureException::class, $call, $what);
	check(hrtime(true) - $began > 0.9e9, "$what uses its time limit");
}

$watched->waitReplaced($master);
$named = fn (RedisServer $one) => $one->connect()->must('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', Watched::NAME)[1];
wait_until(fn () => !in_array($master->port, array_map($named, $watched->sentinels)), 'all sentinels know');
foreach ($watched->sentinels as $sentinel) {
	// As after a restart, the connections to the sentinels are stale too. Those between them have names.
	$redis = $sentinel->connect();
	preg_match_all('/^id=(\d+) .* name= .* cmd=sentinel/m', $redis->must('CLIENT', 'LIST'), $found);
	array_map(fn (string $id) => $redis->must('CLIENT', 'KILL', 'ID', $id), $found[1]);
}
check($idle->acquire() > 0, 'the first call after a failover');

$watched->master()->kill();
array_map(fn (RedisServer $sentinel) => $sentinel->kill(), $watched->sentinels);
throws(RedisLock\ConnectionException::class, fn () => $lock->acquire(3000.0), 'the sentinels are down too');
$replicated = new RedisLock\Client($master->tcpDsn(path: '/?replicas=1'), prefix(), timeout: 3000.0, retryFor: 0.0);
throws(RedisLock\ConnectionException::class, fn () => $replicated->lock('page')->acquire(3000.0), 'only replicas');
done();
--EXPECT--
12 checks passed
