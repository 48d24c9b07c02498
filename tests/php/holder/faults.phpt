--TEST--
A minimum hold with a late renewal, a lost reply, a failed release, the end of the process and a waiter
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php
require __DIR__ . '/holder.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start();
$redis = $server->connect();
$proxy = FaultProxy::before($server);
$client = new RedisLock\Client($proxy->dsn(), 't:', 20.0, 20.0);

foreach (['exclusive', 'shared', 'permits'] as $kind) {
	$lock = take($client, $kind, "late:$kind", ttl: 600.0, label: '');
	$lock->renew();
	$proxy->forget();
	$lock->renew();
	$renewal = $proxy->log()[0]['words'];
	same(1, replay($redis, $renewal)[0], "$kind: a renewal");
	$lock->release(minHold: 100.0);
	same([0], replay($redis, $renewal), "$kind: that renewal arrives during the hold");
	between(1, 100.01, holder($client, "late:$kind")['remaining'], "$kind: and does not extend it");

	$lock = take($client, $kind, "lost:$kind");
	$proxy->onReply('*', 'cut');
	same([true, true], [$lock->release(minHold: 100.0), holder($client, "lost:$kind")['minHold']], "$kind: lost reply");
}

foreach (KINDS as $kind) {
	$lock = take($client, $kind, "failed:$kind");
	$redis->must('ACL', 'SETUSER', 'default', '-eval', '-evalsha');
	throws(RedisLock\ServerException::class, fn () => $lock->release(minHold: 100.0), "$kind: the release fails");
	$redis->must('ACL', 'SETUSER', 'default', '+eval', '+evalsha');
	unset($lock);
	gc_collect_cycles();
	wait_until(fn () => holder($client, "failed:$kind")['minHold'], "$kind: the destructor's retry keeps the hold");
}

// Not in the loop above, whose ACL would also refuse the waiters.
foreach (KINDS as $kind) {
	$begun = hrtime(true);
	$lock = take($client, $kind, "waited:$kind", ttl: 600.0);
	$waiter = new Worker(<<<'PHP'
		$lock = (new RedisLock\Client($argument[0], 't:', 20.0, 20.0))->lock($argument[1], 600.0, label: 'waiter');
		tell([$lock->acquire(60.0) > 0, hrtime(true), getmypid()]);
		$lock->release(confirm: false, minHold: 100.0);
		PHP, [$server->dsn(), "waited:$kind"]);
	wait_until(fn () => $client->inspect("waited:$kind")['waiters'], "$kind: somebody waits");
	$lock->release(minHold: $hold = (hrtime(true) - $begun) / 1e9 + 0.3);
	$waiters[$kind] = [$waiter, $begun + ($hold - 0.01) * 1e9];
}
foreach ($waiters as $kind => [$waiter, $earliest]) {
	[$acquired, $at, $pid] = $waiter->hear();
	same([true, true], [$acquired, $at >= $earliest], "$kind: the waiter gets the lock after the hold");
	$waiter->end();
	wait_until(fn () => holder($client, "waited:$kind")['minHold'], "$kind: a hold outlives its process");
	same($pid, holder($client, "waited:$kind")['details']['pid'], "$kind: the waiter's details");
}
done();
--EXPECT--
38 checks passed
