--TEST--
A server that refuses TIME in scripts: each kind of lock names that cause, and nothing stays locked
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

$refusals = [
	// ROLE is a command that no script may call. The answer is the one that was reported of ElastiCache Serverless.
	'not allowed from script' => ['rename-command' => ['TIME', 'CLOCK', '--rename-command', 'ROLE', 'TIME']],
	'Unknown' => ['rename-command' => ['TIME', 'CLOCK']],
];
foreach ($refusals as $answer => $options) {
	$server = RedisServer::start($options);
	$client = $server->client(timeout: 30.0);
	$server->connect()->must('SET', 'test:taken', 'token', 'PX', 600_000);
	$calls = [
		'acquire' => fn () => $client->lock('a')->acquire(),
		'with details' => fn () => $client->lock('b', label: 'label')->acquire(30.0),
		'attach' => fn () => $client->lock('taken')->attach('token'),
		'read' => fn () => $client->lock('c')->acquireRead(),
		'semaphore' => fn () => $client->semaphore('d', 2)->acquire(),
		'set' => fn () => $client->locks(['e', 'f'])->acquire(),
	];
	foreach ($calls as $what => $call) {
		throws(RedisLock\ServerException::class, $call, "$answer: $what", $answer, 'needs TIME in scripts');
	}
	same(['test:taken'], $server->connect()->must('KEYS', '*'), "$answer: nothing is left");
}
done();
--EXPECTF--
%d checks passed
