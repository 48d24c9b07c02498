--TEST--
redislock doctor warns if a framework locks on this machine while php.ini names another host
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
--FILE--
<?php

require __DIR__ . '/tool.inc';

// Nothing connects to the servers in php.ini, or looks them up.
$server = RedisServer::start(['appendonly' => 'yes'], tcp: true);
$local = "redis://127.0.0.1:$server->port";
$differs = function (string $framework, string $ini): array {
	$variables = ['REDISLOCK_SERVERS' => $framework, 'REDISLOCK_FINDINGS' => '[]'];
	$ran = tool(['doctor', '--json', '--strict'], $variables, settings: ['redislock.servers' => $ini], folder: __DIR__);
	check(!str_contains($ran['out'], 's3cret'), 'no password');
	return [$ran['status'], array_column(json_decode($ran['out'], true)['findings'], 'severity', 'id')];
};
$warning = [1, ['ini-differs' => 'warning']];
$hint = [0, ['ini-differs' => 'hint']];

same([0, []], $differs($local, ''), 'no server in php.ini');
same([0, []], $differs($local, "redis://:s3cret@LocalHost:$server->port/2"), 'its own database and prefix');
same($warning, $differs($local, 'redis://:s3cret@shared.invalid'), 'another host');
same($warning, $differs($server->dsn(), 'redis://shared.invalid?sentinel=locks'), 'a socket, and Sentinel');
same($warning, $differs($local, "$local,redis://b.invalid,redis://c.invalid"), 'one node of a quorum');
same($hint, $differs($local, $server->dsn()), 'another address on this machine');
same($hint, $differs($local, 'redis://:s3cret@shared.invalid:x'), 'an invalid setting');

load_tool_classes();
$at = fn (string $dsn) =>
	new RedisLock\Tool\Doctor\LockLocation(RedisLock\Internal::servers(new RedisLock\Client($dsn, '')), '');
$isLoopback = fn (string $dsn) => RedisLock\Tool\Doctor\Loopback::isAll($at($dsn)->addresses());
$usual = ['localhost', 'LOCALHOST.', 'redis.localhost', 'localhost.localdomain', 'ip6-localhost', '127.1', '0.0.0.0'];
foreach ([...$usual, '[::1]', '[0:0:0:0:0:0:0:1]', '[::ffff:127.0.0.1]', '[::ffff:7f00:1]'] as $host) {
	check($isLoopback("redis://$host") && $at("redis://$host")->hasSameServers($at('redis://127.0.0.1')), $host);
}
check($isLoopback('redis://127.0.1.1,redis://localhost:1,unix:///a'), 'a quorum on this machine');
$others = ['127.0.0.1.invalid', 'localhost.invalid', '192.0.2.127', '[2001:db8::1]', 'localhost?seed=b.invalid'];
foreach ($others as $host) {
	check(!$isLoopback("redis://$host"), $host);
}
$pairs = [
	[true, 'redis://a?sentinel=m&seed=b:26379', 'redis://B:26379?sentinel=m&seed=c:26379'],
	[false, 'redis://a:26379?sentinel=m', 'redis://a:26379?sentinel=n'],
	[true, 'redis://a,redis://b,redis://c', 'redis://c,redis://a,redis://b'],
	[false, 'redis://a,redis://b,redis://c', 'redis://a,redis://b,redis://d'],
	[false, 'redis://a', 'redis://a:6380'],
];
foreach ($pairs as [$isSame, $one, $other]) {
	same($isSame, $at($one)->hasSameServers($at($other)), "$one and $other");
}
done();
--EXPECTF--
%d checks passed
