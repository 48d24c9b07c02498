--TEST--
attach() leaves a lasting fence on a quorum whose memory is full, also if its nodes disagree on the last one
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/quorum.inc';

$quorum = Quorum::start(3);
$client = $quorum->client(timeout: 30.0, fenceRetention: 0.0);
$holder = $client->lock('job', 60.0, label: 'job');
$holder->acquire(30.0);
$quorum->waitHeld(3, 'job');
// Whichever majority answers first, one of its nodes must be raised.
$quorum->look(0)->must('INCRBY', fence_key('job'), 300_000_000);
$quorum->look(1)->must('INCRBY', fence_key('job'), 200_000_000);
$quorum->each(null, fn (RespConnection $node) => $node->must('CONFIG', 'SET', 'maxmemory', '1'));
$fence = $client->lock('job', autoRelease: false)->attach($holder->token());
check($fence > $holder->fence(), 'it attaches', fence: $fence);
$quorum->settle();
check(count(array_filter($quorum->fences('job'), fn ($stored) => $stored >= $fence)) >= 2, 'a majority has its fence');
$hours = fn (RespConnection $node) => (int) round($node->must('TTL', fence_key('job')) / 3600);
same([24, 24, 24], array_values($quorum->each(null, $hours)), 'which lasts for a day');
done();
--EXPECT--
3 checks passed
