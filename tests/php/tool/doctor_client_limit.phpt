--TEST--
redislock doctor asks CONFIG for maxclients if INFO lacks it, as on Redis 6.0, and stays silent if that fails
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';
require_once __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start(['maxclients' => '100']);
$proxy = FaultProxy::before($server);
$info = "connected_clients:90\r\n";
$proxy->onCommand('INFO', 'answer', times: 0, contains: 'clients', bytes: '$' . strlen($info) . "\r\n$info\r\n");
$doctor = fn () => doctor([], ['REDISLOCK_SERVERS' => $proxy->dsn()]);
found($doctor(), 'max-clients', 'warning', 'close to the limit', 'limit of 100');

$proxy->onCommand('CONFIG', 'answer', contains: 'maxclients', bytes: "-ERR unknown command 'CONFIG'\r\n");
check(in_array('version and mode of the servers', $doctor()['fine'], true), 'CONFIG is disabled');
$proxy->onCommand('CONFIG', 'cut', times: 0, contains: 'maxclients');
check(in_array('version and mode of the servers', $doctor()['fine'], true), 'a proxy hangs up on CONFIG');
done();
--EXPECT--
5 checks passed
