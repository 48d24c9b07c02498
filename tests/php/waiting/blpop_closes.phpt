--TEST--
Behind a proxy that closes the connection on BLPOP, waiters poll instead of reconnecting, and later block again
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/fault_proxy.inc';
require __DIR__ . '/../include/twemproxy.inc';

$server = RedisServer::start(tcp: true);
$redis = $server->connect();
$holder = $server->client(prefix(), timeout: 30.0)->lock('job', 600.0);
$wait = <<<'PHP'
	[$dsn, $kind] = $argument;
	$client = new RedisLock\Client($dsn, prefix(), connectTimeout: 30.0, timeout: 30.0, retryFor: 60.0);
	$lock = $client->lock('job', 600.0);
	tell($lock->$kind(600.0) > 0 && $lock->release());
	PHP;

$twemproxy = new Twemproxy($server);
foreach (['acquire', 'acquireRead'] as $kind) {
	$holder->acquire(60.0);
	$redis->must('CONFIG', 'RESETSTAT');
	$before = $twemproxy->refusals();
	$waiter = new Worker($wait, [$twemproxy->dsn, $kind]);
	wait_until(fn () => ($redis->calls()['evalsha'] ?? 0) >= 24, 'the waiter keeps trying', 60.0, 0.02);
	// Usually four. The tenth is due after two minutes, and a proxy that stalls adds three.
	between(3, 15, $twemproxy->refusals() - $before, "$kind: few of the tries cost a connection");
	$holder->release();
	same(true, $waiter->hear(), "$kind: the waiter gets the lock");
}

$proxy = FaultProxy::before($server);
$proxy->onCommand('BLPOP', 'cut', times: 3);
$holder->acquire(60.0);
$waiter = new Worker($wait, [$proxy->dsn(), 'acquire']);
wait_until(fn () => $redis->info('clients')['blocked_clients'] === '1', 'the waiter blocks again', 60.0, 0.02);
$holder->release();
same(true, $waiter->hear(), 'after a passing fault the waiter is woken');
done();
--EXPECT--
5 checks passed
