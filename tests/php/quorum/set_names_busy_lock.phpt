--TEST--
A lock set that a quorum refuses names the busy lock
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/quorum.inc';
require __DIR__ . '/../include/busy_set.inc';

$quorum = Quorum::start(3);
$client = new RedisLock\Client(array_map(fn ($node) => $node->dsn(), $quorum->nodes), $quorum->prefix, 30.0, 30.0);
$quorum->warmUp($client);
check_busy_sets($client, 'a quorum');
done();
--EXPECTF--
%d checks passed
