--TEST--
A hostile name, label or owner token works like a harmless one, or is refused
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';
require __DIR__ . '/../include/hostile_texts.inc';

$server = RedisServer::start();
check_hostile_texts($server->client(timeout: 20.0), 'one server');
done();
--EXPECT--
1 checks passed
