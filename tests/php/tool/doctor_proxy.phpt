--TEST--
redislock doctor: a real Twemproxy in between, and what answers as Envoy does
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
if (trim((string) shell_exec('PATH=$PATH:/usr/sbin command -v nutcracker')) === '') {
	die('skip there is no nutcracker (Twemproxy)');
}
?>
--FILE--
<?php
require __DIR__ . '/tool.inc';
require __DIR__ . '/../include/fault_proxy.inc';
require __DIR__ . '/../include/twemproxy.inc';

$server = RedisServer::start(['appendonly' => 'yes'], tcp: true);
$proxy = new Twemproxy($server);

$environment = ['REDISLOCK_SERVERS' => $proxy->dsn, 'REDISLOCK_PREFIX' => 'test:'];
$said = doctor([], $environment);
found($said, 'proxy', 'problem', 'Twemproxy', 'Twemproxy', 'directly to Redis', 'stop them all first');
found($said, 'blpop-forbidden', 'warning', 'BLPOP', 'closed the connection');
check(!isset($said['ids']['missing-command']) && !isset($said['ids']['not-checked']), 'what scripts do works behind it, and nothing that it does not know is asked again', said: $said['all']);
same(1, $said['status'], 'exit status');
same([], doctor([], ['REDISLOCK_SERVERS' => $server->tcpDsn(), 'REDISLOCK_PREFIX' => 'test:'])['all'], 'straight to the server all is well');
same(0, tool(['run', 'job', 'true'], $environment)['status'], 'a lock without a wait can be had even so');

// Envoy cannot be had as a Debian package, so this answers what Envoy is documented to answer: PING itself, and an error to
// what it does not support.
$envoy = FaultProxy::before($server);
$envoy->onCommand('PING', 'answer', times: 0, bytes: "+PONG\r\n");
$envoy->onCommand('*', 'answer', times: 0, bytes: "-unsupported command\r\n");
$said = doctor([], ['REDISLOCK_SERVERS' => $envoy->dsn(), 'REDISLOCK_PREFIX' => 'test:']);
found($said, 'proxy', 'problem', 'what Envoy answers', 'unsupported command', 'Envoy');
found($said, 'scripts-forbidden', 'problem', 'no scripts');
found($said, 'blpop-forbidden', 'warning', 'no BLPOP');
done();
--EXPECT--
19 checks passed
