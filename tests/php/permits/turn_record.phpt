--TEST--
The record of a downgrade or an upgrade lasts as long as its lock, and keeps the earlier calls of attach()
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start();
$redis = $server->connect();
$client = $server->client(prefix(), timeout: 10.0);
$record = fn (string $name) => side_key(lock_key($name), 'attach');
$acquired = function (string $name, float $ttl = 100.0) use ($client): RedisLock {
	$lock = $client->lock($name, $ttl, autoRelease: false);
	$lock->acquire(token: 'web') ?? throw new RuntimeException("$name is held");
	return $lock;
};
// Without the record, a stale reader could free its successor's lock.
$expiresWithLock = function (string $name, string $what) use ($redis, $record): void {
	$both = "return {redis.call('PTTL', KEYS[1]), redis.call('PTTL', KEYS[2])}";
	[$lock, $left] = $redis->must('EVAL', $both, 2, lock_key($name), $record($name));
	check($lock > 0 && abs($left - $lock) < 50_000, $what, lock: $lock, record: $left);
};

$lock = $acquired('lease');
$lock->renew(1000.0);
$lock->downgrade();
$expiresWithLock('lease', 'a downgrade after a long renewal');
$lock->renew(100.0);
$expiresWithLock('lease', 'a shorter renewal');
$lock->renew(2000.0);
$expiresWithLock('lease', 'a longer renewal');
$lock->upgrade();
$expiresWithLock('lease', 'an upgrade after a long renewal');
$lock->downgrade();
same(1, substr_count($redis->must('GET', $record('lease')), '/'), 'each entry replaces the previous one');
$client->forceRelease('lease');
$next = $acquired('lease');
$next->downgrade();
same(false, $lock->renew(3000.0), 'a stale reader does not renew');
$expiresWithLock('lease', "and leaves its successor's record alone");
$next->release(minHold: 1000.0);
$expiresWithLock('lease', 'a minimum hold');

$lock = $client->lock('own token', 100.0);
$lock->acquire();
same([true, 0], [$lock->downgrade() > 0, $redis->must('EXISTS', $record('own token'))], 'a random token needs none');

// If a script cannot read the last fencing token, it cannot tell the writer from a stale reader.
$stale = $acquired('unreadable');
$stale->downgrade();
$client->forceRelease('unreadable');
$acquired('unreadable');
$redis->must('DEL', fence_key('unreadable'));
$redis->must('RPUSH', fence_key('unreadable'), 'not a string');
same([false, 'web'], [$stale->renew(), $redis->must('GET', lock_key('unreadable'))], 'an unreadable fencing token');

$proxy = FaultProxy::before($server);
$acquired('sample');
(fn ($sample) => $sample->attach('web'))($proxy->client(timeout: 10.0)->lock('sample'));
[$command, $script] = current(array_filter($proxy->log(), fn (array $sent) => $sent['name'] === 'attach'))['words'];
// The number of this attach() ends in 0, so the end of its entry looks like the entry of a downgrade.
$attach = function (string $name) use ($redis, $record, $command, $script): array {
	$keys = [lock_key($name), fence_key($name), $record($name)];
	$nonce = on_polyfill() ? [1] : [];
	return replay($redis, [$command, $script, 3, ...$keys, 'web', 100_000, 100_000, 'abc0', ...$nonce]);
};

$acquired('late');
$attach('late');
$lock = $client->lock('late', 100.0);
$lock->attach('web');
$lock->downgrade();
$lock->upgrade();
same([[2], true], [$attach('late'), $lock->release()], 'a late duplicate of an earlier attach() changes nothing');

$stale = $proxy->client(timeout: 10.0, retryFor: 0.0)->lock('taken over', 100.0);
$stale->acquire(token: 'web');
$proxy->onCommand('script', 'cut', times: 0);
throws(RedisLock\UncertainException::class, $stale->downgrade(...), 'a downgrade that never arrives');
$proxy->clear();
$attach('taken over');
same([false, true], [$stale->release(), $client->inspect('taken over')['held']], 'an attach() is not a downgrade');
done();
--EXPECT--
13 checks passed
