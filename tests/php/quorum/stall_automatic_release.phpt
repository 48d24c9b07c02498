--TEST--
An automatic release while a whole quorum stalls frees the locks when the nodes continue
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/quorum.inc';

$quorum = Quorum::start(3, tcp: true);
$quorum->each(null, fn (RespConnection $node) => $node->must('ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '+@all'));
foreach (['no login' => null, 'callback' => fn () => 'secret'] as $what => $login) {
	// Both clients use the same connections.
	$dsns = $quorum->dsns($login === null ? '' : 'app');
	$patient = new RedisLock\Client($dsns, $quorum->prefix, 30.0, 30.0, login: $login);
	$client = new RedisLock\Client($dsns, $quorum->prefix, 0.1, 0.1, retryFor: 60.0, login: $login);
	$set = fn (RedisLock\Client $client, string $name) => $client->locks(["$name 1", "$name 2", "$name 3"], 120.0);
	$fail = fn (Closure $call) => throws(RedisLock\FailureException::class, $call, $what);

	($explicit = $set($client, "$what: explicit"))->acquire(60.0);
	($automatic = $set($patient, "$what: automatic"))->acquire(60.0);
	$quorum->stop(0, 1, 2);
	$fail(fn () => $set($client, "$what: before")->acquire());
	$fail($explicit->release(...));
	$automatic = null;
	for ($i = 0; $i < 3; $i++) {
		$fail(fn () => $set($client, "$what: after")->acquire());
	}
	$quorum->cont(0, 1, 2);
	foreach ([1, 2, 3] as $i) {
		$quorum->waitHeld(0, "$what: automatic $i");
	}
}

// A node that has stalled before the others owes the answers to the acquires too. They must leave room for the
// releases.
$quorum->warmUp($patient);
$quorum->stop(2);
$sets = array_map(fn (int $i) => $set($patient, "early $i"), range(1, 4));
array_map(fn (RedisLock\LockSet $one) => $one->acquire(60.0), $sets);
$quorum->stop(0, 1);
$fail(fn () => $set($client, 'early: before')->acquire());
$fail(fn () => $set($client, 'early: again')->acquire());
$sets = null;
$quorum->cont(0, 1, 2);
wait_until(fn () => $quorum->look(2)->must('KEYS', '*early 4 3*fence*'), 'node 2 has caught up');
foreach (range(1, 4) as $i) {
	$quorum->waitHeld(0, "early $i 1");
}
done();
--EXPECT--
12 checks passed
