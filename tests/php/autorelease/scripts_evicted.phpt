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
if (on_polyfill()) {
	$holders = null;
} else {
	// The first release stays unanswered while the others are written.
	$proxy->onCommand('*', 'hold');
	$holders = null;
	$proxy->waitHeld(1);
	$proxy->release();
}
wait_until(fn () => $held() === 0, 'all are free without another call');

// The server drops the script between its text and a hash behind it.
$locks = [$client->lock('a', 600.0), $client->lock('b', 600.0)];
array_map(fn (RedisLock $lock) => $lock->acquire(), $locks);
$proxy->onCommand('release', 'answer', contains: lock_key('b'), bytes: "-NOSCRIPT No matching script.\r\n");
$locks = null;
$client->inspect('a');
$client->inspect('a');
same(0, $held(), 'a rejected release is sent again');

// The polyfill has no quorum.
if (on_polyfill()) {
	done();
	exit;
}

$nodes = [RedisServer::start(), RedisServer::start(), RedisServer::start()];
$proxies = array_map(FaultProxy::before(...), $nodes);
$quorum = new RedisLock\Client(array_map(fn (FaultProxy $proxy) => $proxy->dsn(), $proxies), prefix(), timeout: 30.0);
$quorum->initializeQuorum();
$copies = fn () => array_map(fn (RedisServer $node) => $node->connect()->must('EXISTS', lock_key('job')), $nodes);
acquire_briefly($quorum->lock('job', 60.0));
$lock = $quorum->lock('job', 60.0);
// The third node still owes its answer to the acquire when the release is written.
array_map(fn (FaultProxy $proxy) => $proxy->waitQuiet(), $proxies);
wait_until(fn () => $copies() === [0, 0, 0], 'the first release has arrived');
$proxies[2]->onReply('*', 'hold');
check($lock->acquire() > 0, 'two nodes are a majority');
wait_until(fn () => $copies() === [1, 1, 1], 'all nodes have the lock');
array_map(fn (RedisServer $node) => $node->connect()->must('SCRIPT', 'FLUSH'), $nodes);
$lock = null;
$proxies[2]->release();
wait_until(fn () => $copies() === [0, 0, 0], 'every node of a quorum has released it');
done();
--EXPECTREGEX--
(3|polyfill: 2) checks passed
