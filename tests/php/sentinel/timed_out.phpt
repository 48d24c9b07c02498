--TEST--
Sentinel: FailureException::$timedOut for a master and for sentinels that are silent or dead
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../errors/causes.inc';

$master = RedisServer::start(tcp: true);
$sentinel = RedisServer::start(tcp: true, sentinel: true);
// One sentinel never reaches a quorum of two, so it goes on naming this master.
$sentinel->connect()->must('SENTINEL', 'MONITOR', 'main', '127.0.0.1', $master->port, 2);
$client = new RedisLock\Client($sentinel->tcpDsn(path: '?sentinel=main'), timeout: 0.05, connectTimeout: 0.05);
$other = new RedisLock\Client($sentinel->tcpDsn(path: '/1?sentinel=main'), timeout: 0.05, connectTimeout: 0.05);

$master->signal('STOP');
foreach (first_calls($client, 'job') as $what => $call) {
	failure(true, $call, "a stalled master: $what");
}
$master->kill();
wait_for_refusal(fn () => $client->lock('job')->acquire(), 'a dead master');

$sentinel->signal('STOP');
foreach (first_calls($other, 'job') as $what => $call) {
	failure(true, $call, "a silent sentinel: $what", 'no sentinel answers');
}
$sentinel->kill();
wait_for_refusal(fn () => $other->lock('job')->acquire(), 'a dead sentinel');
done();
--EXPECTF--
%d checks passed
