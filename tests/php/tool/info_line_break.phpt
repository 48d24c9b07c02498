--TEST--
A line break in Valkey's availability zone does not replace other fields of INFO
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start();
$proxy = FaultProxy::before($server);
$info = "# Server\r\nvalkey_version:9.1.0\r\nrun_id:abc\r\navailability_zone:a\nvalkey_version:1.0\r\nrun_id:x\n\r\n"
	. "listener1:name=unix\r\n";
$proxy->onReply('INFO', 'replace', bytes: '$' . strlen($info) . "\r\n$info\r\n");
$fields = tool_node($proxy->dsn())->info('server');
same(['9.1.0', 'abc', 'name=unix'], [$fields['valkey_version'], $fields['run_id'], $fields['listener1']], 'the fields');
done();
--EXPECTF--
%d checks passed
