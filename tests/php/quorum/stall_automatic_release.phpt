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
done();
--EXPECT--
10 checks passed
