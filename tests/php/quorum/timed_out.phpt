--TEST--
Quorum: $timedOut says whether a majority is possible once the silent nodes answer
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/quorum.inc';
require __DIR__ . '/../errors/causes.inc';

$quorum = Quorum::start(3, tcp: true);
$hasty = $quorum->client(timeout: 0.05, connectTimeout: 0.05);

$quorum->stop(0, 1);
foreach (first_calls($hasty, 'job', permits: false) as $what => $call) {
	$errors = failure(true, $call, "two stalled: $what")->errors ?? [];
	same([], array_filter($errors, fn (Throwable $error) => !$error->timedOut), "$what: each node is silent");
}
$quorum->kill(0);
foreach (first_calls($hasty, 'job', permits: false) as $what => $call) {
	failure(true, $call, "one dead, one stalled: $what");
}

$quorum->kill(1);
$quorum->stop(2);
$patient = new RedisLock\Client($quorum->dsns(':new'), timeout: 30.0, connectTimeout: 30.0);
$errors = failure(false, fn () => $patient->lock('job')->acquire(), 'two dead, one stalled')->errors;
same([false, false, true], array_column($errors, 'timedOut'), 'each node has its own cause');
done();
--EXPECTF--
%d checks passed
