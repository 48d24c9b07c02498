--TEST--
FailureException::$timedOut tells a silent server from one that refuses, closes or answers
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/causes.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start(['tcp-backlog' => '16'], tcp: true);
$proxy = FaultProxy::before($server);
// When a connection closes, phpredis makes a new one and waits there for the answer. That is a timeout indeed.
$seesClose = extension_loaded('redislock') || !extension_loaded('redis');
if ($seesClose) {
	$proxy->onCommand('acquire', 'cut', times: 0);
	$closed = failure(false, fn () => $proxy->client(timeout: 30.0)->lock('job')->acquire(), 'a closed connection');
	check($closed instanceof RedisLock\UncertainException, 'the command was sent', $closed);
	$proxy->clear();
}

// Not the answer to a release that cleans up after the acquire above: nobody has waited for that.
$proxy->onReply('release', 'cut', contains: lock_key('other job'));
$client = $proxy->client(timeout: $seesClose ? 30.0 : 3.0);
failure(true, fn () => $client->release('other job', 'token'), 'a lost answer to a release', 'release was sent');

$server->connect()->must('CONFIG', 'SET', 'maxmemory', 1);
failure(false, fn () => $server->client(timeout: 30.0)->lock('job')->acquire(), 'an error reply', 'OOM');

$server->signal('STOP');
$client = new RedisLock\Client($server->dsn(), timeout: 0.02, connectTimeout: 0.02);
foreach (first_calls($client, 'job') as $what => $call) {
	failure(true, $call, "stalled: $what");
}
$client = new RedisLock\Client($server->tcpDsn(':secret'), timeout: 0.05, connectTimeout: 0.05);
failure(true, fn () => $client->inspect('job'), 'stalled in the log-in');
for ($waiting = []; $stream = @stream_socket_client("unix://$server->socket", timeout: 30);) {
	$waiting[] = $stream;
}
$client = new RedisLock\Client($server->dsn(':backlog'), timeout: 30.0, connectTimeout: 30.0);
failure(true, fn () => $client->inspect('job'), 'a full backlog');

$server->kill();
$client = new RedisLock\Client($server->tcpDsn(), timeout: 30.0, connectTimeout: 30.0);
foreach (first_calls($client, 'job') as $what => $call) {
	failure(false, $call, "dead: $what", 'refused');
}

final class OwnException extends RedisLock\ConnectionException
{
	public function __construct()
	{
	}
}
same(false, (new OwnException())->timedOut, 'a subclass with its own constructor');
$old = unserialize('O:29:"RedisLock\ConnectionException":1:{s:10:"' . "\0*\0" . 'message";s:4:"text";}');
same(['text', false], [$old->getMessage(), $old->timedOut], 'one that was serialized without the property');
done();
--EXPECTF--
%d checks passed
