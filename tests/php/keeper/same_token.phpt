--TEST--
The renewal thread notices a successor with the same owner token, and renews while the lock's slot moves
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/kept.inc';
require __DIR__ . '/../include/cluster.inc';

$stale = client()->lock('job', 6.0, renewFor: 3600.0);
$stale->acquire(token: 'web');
// In one step, so that no renewal finds the lock free: this is what a successor's acquisition leaves.
redis()->must('SET', fence_key('job'), $stale->fence() + 1);
wait_until(fn () => !$stale->isHeld(), 'the stale holder is told');
throws(RedisLock\LostException::class, $stale->assertHeld(...), 'the lock is lost', 'has been lost');

$cluster = new Cluster();
$client = $cluster->client(timeout: 20.0);
$lock = $client->lock('moved', 100.0, label: false);
$lock->acquire(token: 'web');
$renews = fn (string $when) => fn () => same(
	[true, true],
	[$lock->renew(), $client->renew('moved', 'web', 100.0)],
	"renewed $when",
);
$cluster->moveSlot(lock_key('moved'), before: $renews('before the keys move'), after: $renews('after they have moved'));
$client->forceRelease('moved');
$current = $client->lock('moved', 100.0);
$current->acquire(token: 'web');
same([false, true], [$lock->renew(), $current->renew()], 'the new master compares the fence');
done();
--EXPECT--
4 checks passed
