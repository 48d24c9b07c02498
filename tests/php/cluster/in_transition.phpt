--TEST--
The tests' helpers wait while a slot has no owner or a server changes its role, and hide no other error
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/process.inc';

$cluster = new Cluster(options: ['cluster-node-timeout' => '60000']);
$first = $cluster->nodes[0];
$key = lock_key($cluster->nameOn($first));
$redis = $first->connect();
$redis->must('CLUSTER', 'DELSLOTS', $slot = $cluster->slot($key));
$redis->must('CONFIG', 'RESETSTAT');
$repair = new Worker(<<<'PHP'
	$redis = new RespConnection($argument[0]);
	wait_until(fn () => ($redis->calls()['role'] ?? 0) > 3, 'the helper has looked several times');
	$redis->must('CLUSTER', 'ADDSLOTS', $argument[1]);
	PHP, [$first->dsn(), $slot]);
check($cluster->owner($key) === $first, 'the owner, as soon as there is one');

$errors = ['LOADING data', 'READONLY replica', 'UNBLOCKED role', 'WRONGTYPE key'];
$fail = fn (string $error) => redis()->must('EVAL', 'return {err = ARGV[1]}', 0, $error);
$next = function () use (&$errors, $fail) {
	return $fail(array_shift($errors));
};
throws(RuntimeException::class, fn () => wait_until($next, 'never'), 'only a lasting error ends a wait', 'WRONGTYPE');
$stuck = fn () => wait_until(fn () => $fail('LOADING data'), 'never', 0.01);
throws(RuntimeException::class, $stuck, 'a transition that does not end is named', 'in vain', 'LOADING');
done();
--EXPECT--
3 checks passed
