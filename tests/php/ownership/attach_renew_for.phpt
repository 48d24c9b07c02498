--TEST--
attach() extends a lease that is nearly over only with renewFor, and a failure of that renewal does not fail the call
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start();
$proxy = FaultProxy::before($server);
$client = $proxy->client(timeout: 30.0);
$attach = function (string $name, float $renewFor) use ($client): array {
	$sender = $client->lock($name, 9.9);
	$sender->acquire();
	$lock = $client->lock($name, 100.0, renewFor: $renewFor);
	return [$lock->attach($sender->detach()) !== null, $lock->isHeld(), $lock->remaining() > 50];
};

same([true, true, false], $attach('plain', 0.0), 'without renewFor it keeps the rest of its lease');
same([true, true, true], $attach('renewing', 600.0), 'with renewFor it gets a full one');
$proxy->onCommand('renew', 'run', times: 0, contains: 'lost', script: 'return {0}');
same([false, false, false], $attach('lost', 600.0), 'a lock that is lost meanwhile is not returned');
$proxy->onCommand('renew', 'answer', times: 0, contains: 'refused', bytes: "-ERR refused\r\n");
same([true, true, false], $attach('refused', 600.0), 'after a failure the earlier lease stands');
done();
--EXPECT--
4 checks passed
