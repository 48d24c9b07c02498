--TEST--
Behind sentinels: a replica grants no lock, a slow sentinel is heard, and calls by token follow a failover
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$sentinel = RedisServer::start(tcp: true, sentinel: true);
// With a quorum of two it never fails over by itself.
$name = function (RedisServer $master) use ($sentinel): void {
	$sentinel->connect()->command('SENTINEL', 'REMOVE', 'm');
	$sentinel->connect()->must('SENTINEL', 'MONITOR', 'm', '127.0.0.1', $master->port, 2);
};
$user = ['user' => ['app', 'on', '>pw', '~*', '+@all', '-@dangerous', '-@connection']];
if (redis_is_before('6.2.2')) {
	// redislock needs HELLO to tell a writable replica from the master, and these versions want a permission for it.
	$user['user'][] = '+hello';
}
$old = RedisServer::start($user + ['replica-read-only' => 'no'], tcp: true);
$new = RedisServer::start($user, tcp: true);
$dsn = $sentinel->tcpDsn('app:pw', '/?sentinel=m');
// Longer than the test may take: nothing here may wait for a timeout.
$client = new RedisLock\Client($dsn, prefix(), timeout: 3600.0);
$holder = fn (RedisServer $server, string $lock) => $server->connect()->must('GET', lock_key($lock));
$locksOn = fn (RedisServer $server) => $client->lock('job')->synchronized(fn () => $holder($server, 'job') !== null);
// The sentinels' answer is good for a second.
$outlastAnswer = fn () => usleep(1_000_000);

$name($old);
foreach (['by token', 'forced', 'taken again'] as $job) {
	$lock = $client->lock($job, 600.0);
	$lock->acquire(token: 'worker');
	$lock->detach();
}
foreach ($old->connect()->must('KEYS', '*') as $key) {
	$new->connect()->must('RESTORE', $key, 600_000, $old->connect()->must('DUMP', $key));
}
$direct = $new->client(prefix());
$direct->forceRelease('taken again');
$again = $direct->lock('taken again', 600.0);
$again->acquire(token: 'worker');
$handedOver = $direct->lock('handed over', 600.0);
$handedOver->acquire();
$freed = [$client->release('by token', 'worker'), $client->forceRelease('forced')];
$freed[] = $client->release('taken again', 'worker');
same([true, true, true], $freed, 'released on the old master');
$name($new);
same(true, $client->release('handed over', $handedOver->detach()), 'a token from the new master counts at once');
same([null, null], [$holder($new, 'by token'), $holder($new, 'forced')], 'the new master gets the releases too');
same('worker', $holder($new, 'taken again'), 'but a later holder with the same token keeps its lock');

if (scripts_ignore_min_replicas()) {
	$new->connect()->must('REPLICAOF', '127.0.0.1', $sentinel->port);
}
$new->connect()->must('CONFIG', 'SET', 'min-replicas-to-write', 1);
$name($old);
check($locksOn($old), 'a replaced master that only answers with errors is left');
$new->connect()->must('CONFIG', 'SET', 'min-replicas-to-write', 0);
$new->connect()->must('REPLICAOF', 'NO', 'ONE');

$old->connect()->must('REPLICAOF', '127.0.0.1', $sentinel->port);
$outlastAnswer();
$acquire = fn () => (new RedisLock\Client($dsn, prefix(), timeout: 0.3))->lock('on a replica')->acquire();
throws(RedisLock\FailureException::class, $acquire, 'a writable replica grants nothing on an open connection');
throws(RedisLock\FailureException::class, $acquire, 'nor on a new one');
same([], $old->connect()->must('ACL', 'LOG'), 'the role check needs no permission');
$old->connect()->must('REPLICAOF', 'NO', 'ONE');

check($locksOn($old), 'a master again');
$old->signal('STOP');
$name($new);
check($locksOn($new), 'a replaced master that hangs is left');

$far = FaultProxy::before($new, tcp: true);
$far->leadTo($sentinel);
$far->onReply('*', 'delay', times: 0, ms: 500);
$slow = new RedisLock\Client("redis://127.0.0.1:$far->port?sentinel=m&timeout=30", prefix());
check(acquire_briefly($slow->lock('job')) > 0, 'a sentinel has the whole timeout');
done();
--EXPECT--
11 checks passed
