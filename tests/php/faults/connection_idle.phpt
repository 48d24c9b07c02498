--TEST--
A connection that was idle beyond idle_timeout is not used again, unless an automatic release could not log in anew
--EXTENSIONS--
redislock
--INI--
redislock.idle_timeout=0.1
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start();
$redis = $server->connect();
$proxy = FaultProxy::before($server);
$client = $proxy->client(timeout: 30.0);
$ways = [
	'release' => fn (?RedisLock &$lock) => $lock->release(),
	'unconfirmed' => fn (?RedisLock &$lock) => $lock->release(confirm: false),
	'forced' => fn (?RedisLock &$lock) => $client->forceRelease('forced'),
	'automatic' => fn (?RedisLock &$lock) => $lock = null,
];
foreach ($ways as $name => $release) {
	$proxy->forget();
	($lock = $client->lock($name, 600.0))->acquire();
	$old = array_column($proxy->log(), 'link');
	// An answer that nobody has read does not make the connection any younger.
	acquire_briefly($client->lock('other'));
	$proxy->waitQuiet();
	$old = [...$old, ...array_column($proxy->log(), 'link')];
	usleep(150_000);
	$proxy->forget();
	$release($lock);
	wait_until_free($name, $redis);
	same([], array_intersect(array_column($proxy->log(), 'link'), $old), "$name: on a new connection");
}

$redis->must('ACL', 'SETUSER', 'worker', 'on', '>secret', '~*', '+@all');
$client = new RedisLock\Client("unix://worker@$server->socket", prefix(), timeout: 30.0, login: fn () => 'secret');
($lock = $client->lock('login', 600.0))->acquire();
usleep(150_000);
$lock = null;
wait_until_free('login', $redis);
done();
--EXPECT--
4 checks passed
