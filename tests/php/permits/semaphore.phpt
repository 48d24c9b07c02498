--TEST--
A semaphore: never more than its limit, with any weight; what it refuses, and that it does all that a lock does
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

$client = client();
$make = fn (int $weight = 1, float $ttl = 60.0) => $client->semaphore('api', 5, $ttl, $weight);
same(['api', 60.0], [$make()->name, $make()->ttl], 'its properties');
check($make() instanceof RedisLock\Mutex, 'a Mutex');

$held = array_map(fn () => $make(), range(1, 5));
$fences = array_map(fn (RedisLock\Semaphore $one) => $one->acquire(), $held);
same($fences, array_values(array_unique(array_filter($fences))), 'five permits, each with a fence');
same([null, null, null], [$make()->acquire(), $make()->acquire(0.02), $client->lock('api')->acquire()], 'no sixth, and no exclusive lock');
same([true, true, false], [$held[0]->renew(90.0), $held[0]->release(), $held[0]->release()], 'renewed, and given back once');
$three = $make(3);
same(null, $three->acquire(), 'three do not fit');
same([true, true], [$held[1]->release(), $held[2]->release()], 'two more are free');
check($three->acquire() > max($fences), 'three fit');
same([null, true], [$make()->acquire(), $three->renew()], 'and then nobody');
$token = $three->detach();
same([null, null], [$make()->attach($token), $make(2)->attach($token)], 'nobody takes over a part of them');
$other = $make(3);
check($other->attach($token) > 0, 'but all of them');
same([true, true, true], [$other->release(), $held[3]->release(), $held[4]->release()], 'all are given back');
same(true, is_free('api'), 'it is free');
$one = $make();
$one->acquire();
same(null, $make(5)->acquire(0.02), 'one waits in vain for all');
check(acquire_briefly($make()) !== null, 'and keeps nobody out after that');
same(true, $one->release(), 'it is free again');

same(7, $make()->synchronized(fn (int $fence, RedisLock\Semaphore $permit) => $permit->isHeld() && $fence === $permit->fence() ? 7 : 0), 'synchronized()');
acquire_briefly($make());   // The object is gone at once, and its permit with it.
check($make(5)->synchronized(fn () => true, 5.0), 'all five at once');
same(null, acquire_briefly((new RedisLock\Semaphore('other', 1, client: $client))) === null ? 'refused' : null, 'another name is another semaphore');

foreach ([
	'limit' => [2, fn () => $client->semaphore('api', 0), 'from 1 to 1000'],
	'most' => [2, fn () => new RedisLock\Semaphore('api', 1001, client: $client), 'from 1 to 1000'],
	'weight' => [4, fn () => $client->semaphore('api', 3, 1.0, 4), 'from 1 to the limit (3)'],
	'no weight' => [4, fn () => $client->semaphore('api', 3, 1.0, 0), 'from 1 to the limit (3)'],
	'name' => [1, fn () => $client->semaphore('', 3), '1 to 1024 bytes'],
	'ttl' => [3, fn () => $client->semaphore('api', 3, 0.0), 'ttl'],
	'token' => [2, fn () => $make()->acquire(0.0, 'mine'), 'must be null'],
] as $what => [$number, $call, $words]) {
	throws(ValueError::class, $call, $what, "#$number", $words);
}

// The polyfill has no quorum.
if (on_polyfill()) {
	done();
	exit;
}

// A quorum has neither, and says so before it asks anybody.
$quorum = new RedisLock\Client('unix:///a.sock,unix:///b.sock,unix:///c.sock');
throws(ValueError::class, fn () => $quorum->semaphore('api', 5), 'a semaphore on a quorum', 'quorum does not support semaphores', 'a single server');
foreach (['acquireRead', 'upgrade', 'downgrade'] as $method) {
	throws(RedisLock\RedisLockError::class, fn () => $quorum->lock('job')->$method(), "$method() on a quorum", 'quorum does not support shared locks');
}
done();
?>
--EXPECTREGEX--
(30|polyfill: 26) checks passed
