--TEST--
Without a server, objects can be created, and every call to Redis throws an Error before any work
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/shared.inc';

$client = new RedisLock\Client();
$lock = new RedisLock('a');
$set = $client->locks(['a', 'b']);
$semaphore = new RedisLock\Semaphore('a', 2);
$work = fn () => check(false, 'the callback has run');
$calls = [
	'acquire' => fn () => $lock->acquire(),
	'acquire with a wait' => fn () => $lock->acquire(600.0),
	'acquire with a token' => fn () => $lock->acquire(token: 'mine'),
	'acquireRead' => fn () => $lock->acquireRead(),
	'synchronized' => fn () => $lock->synchronized($work, 600.0),
	'attach' => fn () => $lock->attach('token'),
	'renewFor' => fn () => $client->lock('a', renewFor: 60.0)->acquire(),
	'a semaphore' => fn () => $semaphore->acquire(600.0),
	'a set' => fn () => $set->acquire(600.0),
	"a set's synchronized" => fn () => $set->synchronized($work),
	'Client::release' => fn () => $client->release('a', 'token'),
	'Client::renew' => fn () => $client->renew('a', 'token', 1.0),
	'Client::forceRelease' => fn () => $client->forceRelease('a'),
	'Client::inspect' => fn () => $client->inspect('a'),
];
foreach ($calls as $name => $call) {
	throws(RedisLock\RedisLockError::class, $call, $name, 'Add redislock.servers = "redis://HOST:6379" to');
}
same([false, false, false], [$lock->release(), $set->release(), $semaphore->release()], 'a finally block');
same([], RedisLock\Internal::settings($client)['servers'], 'the client names no server');

if (!on_polyfill()) {
	$_SERVER['REDISLOCK_SERVERS'] = shared_dsn();
	throws(RedisLock\RedisLockError::class, $calls['acquire'], 'only the variable', 'does not read the environment');
}
set_setting('servers', shared_dsn());
check((new RedisLock\Client(prefix: prefix()))->inspect('a')['held'] === false, 'a later client has the server');
done();
--EXPECTREGEX--
(18|polyfill: 17) checks passed
