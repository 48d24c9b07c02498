--TEST--
Quorum: nodes that refuse TIME in scripts are named with that cause
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/quorum.inc';

// ROLE is a command that no script may call.
$options = ['rename-command' => ['TIME', 'CLOCK', '--rename-command', 'ROLE', 'TIME']];
$quorum = Quorum::start(3, ready: false, options: $options);
$client = $quorum->client(timeout: 30.0, connectTimeout: 30.0);
$calls = [
	'initializeQuorum' => $client->initializeQuorum(...),
	'acquire' => fn () => $client->lock('a')->acquire(),
	'set' => fn () => $client->locks(['a', 'b'])->acquire(),
];
foreach ($calls as $what => $call) {
	throws(RedisLock\QuorumException::class, $call, $what, 'needs TIME in scripts');
}
done();
--EXPECTF--
%d checks passed
