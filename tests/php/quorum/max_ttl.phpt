--TEST--
Quorum: the longest lease is the same for all clients
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

// Nothing is sent for any of this, so no server is needed.
$dsns = ['redis://127.0.0.1:1', 'redis://127.0.0.1:2', 'redis://127.0.0.1:3'];
$client = new RedisLock\Client($dsns);
foreach ([0.01, 30.0, 60.0, 119.999, 120.0] as $ttl) {
	same($ttl, $client->lock('job', $ttl)->ttl, "$ttl s are allowed");
	same($ttl, (new RedisLock('job', $ttl, $client))->ttl, "$ttl s are allowed");
}
foreach ([120.001, 121.0, 3600.0, RedisLock::MAX_TTL] as $ttl) {
	throws(ValueError::class, fn () => $client->lock('job', $ttl), "$ttl s are too long for lock()", 'at most 120 seconds on a quorum', 'renew the lock');
	throws(ValueError::class, fn () => new RedisLock('job', $ttl, $client), "$ttl s are too long for new RedisLock", 'Argument #2', '120 seconds');
	throws(ValueError::class, fn () => $client->lock('job')->renew($ttl), "$ttl s are too long for renew()", 'Argument #1', '120 seconds');
	throws(ValueError::class, fn () => $client->renew('job', 'token', $ttl), "$ttl s are too long for Client::renew()", 'Argument #3', '120 seconds');
	// One server has no such limit.
	same($ttl, (new RedisLock\Client($dsns[0]))->lock('job', $ttl)->ttl, "$ttl s are allowed on one server");
}
// The limits of every lock hold, too.
foreach ([0.0, 0.009, -1.0, NAN, INF] as $ttl) {
	throws(ValueError::class, fn () => $client->lock('job', $ttl), number($ttl) . ' s are no lease');
}
done();
?>
--EXPECT--
35 checks passed
