--TEST--
Automatic releases of every kind of lock arrive although the server has dropped its scripts
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start();
$redis = $server->connect();
$proxy = FaultProxy::before($server);
$client = new RedisLock\Client($proxy->dsn(), prefix(), timeout: 30.0);
$take = function () use ($client): array {
	$holders = [$client->semaphore('permit', 2, 600.0), $client->lock('lock', 600.0)];
	$holders[] = $client->locks(['a', 'b'], 600.0);
	array_map(fn (object $holder) => $holder->acquire(), $holders);
	$holders[] = $reader = $client->lock('reader', 600.0);
	$reader->acquireRead();
	return $holders;
};
$held = fn (): int => $redis->must('EXISTS', ...array_map(lock_key(...), ['permit', 'lock', 'a', 'b', 'reader']));

$take();
$holders = $take();
same(5, $held(), 'all are held');
$redis->must('SCRIPT', 'FLUSH');
// The first release stays unanswered while the others are written.
$proxy->onCommand('*', 'hold');
$holders = null;
$proxy->waitHeld(1);
$proxy->release();
wait_until(fn () => $held() === 0, 'all are free without another call');

// The server drops the script between its text and a hash behind it.
$locks = [$client->lock('a', 600.0), $client->lock('b', 600.0)];
array_map(fn (RedisLock $lock) => $lock->acquire(), $locks);
$proxy->onCommand('release', 'answer', contains: lock_key('b'), bytes: "-NOSCRIPT No matching script.\r\n");
$locks = null;
$client->inspect('a');
$client->inspect('a');
same(0, $held(), 'a rejected release is sent again');
done();
--EXPECT--
2 checks passed
