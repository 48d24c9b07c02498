--TEST--
replicas: every command that WAIT confirms has written, and clients that differ in replicas are renewed apart
--EXTENSIONS--
redislock
--FILE--
<?php

require __DIR__ . '/kept.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$master = RedisServer::start(['repl-diskless-sync-delay' => '0'], tcp: true);
$redis = $master->connect();
$changes = fn () => (int) $redis->info('persistence')['rdb_changes_since_last_save'];
$client = $master->client(prefix());

// WAIT ignores a command that changed nothing, and a renewal for less than is left has nothing to change.
$holders = [
	'lock' => $client->lock('lock', 600.0),
	'shared' => $client->lock('shared', 600.0),
	'semaphore' => $client->semaphore('semaphore', 2, 600.0),
];
foreach ($holders as $name => $holder) {
	if ($name === 'shared') {
		$holder->acquireRead();
	} else {
		$holder->acquire();
	}
	[$before, $end] = [$changes(), $redis->expiresAt(lock_key($name))];
	check($holder->renew(1.0) && $changes() > $before, "$name: a shorter renewal writes");
	check($redis->expiresAt(lock_key($name)) >= $end, "$name: and shortens nothing");
}

// Nor has a command whose first send did the work.
$proxy = FaultProxy::before($master);
$last = fn () => array_slice($proxy->log(), -1)[0]['words'];
$repeat = function (array $words, string $what) use ($redis, $changes): void {
	$before = $changes();
	$redis->must(...$words);
	check($changes() > $before, "$what writes");
};
$lock = $proxy->client()->lock('repeated', 600.0);
$lock->acquireRead();
$lock->renew(900.0);
$lock->renew(1.0);
$sharedRenewal = $last();
$lock->upgrade();
$repeat($last(), 'a repeated upgrade');
$repeat($sharedRenewal, 'a renewal after an unanswered upgrade');
$lock->attach($lock->detach());
$repeat($last(), 'a repeated attach');

$replica = RedisServer::start(tcp: true);
$replica->connect()->must('REPLICAOF', '127.0.0.1', $master->port);
wait_until(fn () => is_replicated($replica->connect()) && is_replicated($redis), 'the replica is there');
$plain = (new RedisLock\Client($master->dsn(), prefix()))->lock('plain', 3.0, renewFor: 600.0);
$strict = (new RedisLock\Client($master->dsn('', 'replicas=1'), prefix()))->lock('strict', 3.0, renewFor: 600.0);
check($plain->acquire() && $strict->acquire(20.0), 'two clients of one server');
$replica->kill();
wait_until(fn () => !$strict->isHeld(), 'an unconfirmed renewal does not count');
same(true, $plain->isHeld(), 'the other client needs no replica');
done();
--EXPECT--
11 checks passed
