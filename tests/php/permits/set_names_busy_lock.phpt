--TEST--
A lock set that is refused names the busy lock
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/shared.inc';
require __DIR__ . '/../include/busy_set.inc';

$client = client(timeout: 30.0);
check_busy_sets($client, 'one server');

$holder = $client->lock("b\nforged", 600.0);
$holder->acquire();
$refused = fn () => $client->locks(['a', "b\nforged", 'c'])->synchronized(fn () => null);
throws(RedisLock\NotAcquiredException::class, $refused, 'a line break', 'Lock "b?forged"', 'not reentrant');
done();
--EXPECTF--
%d checks passed
