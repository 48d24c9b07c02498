--TEST--
A short wait sends no poke, even if its timer ends a fraction of a millisecond before the deadline
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/waiting.inc';

const WAITS = 40;

$queue = new Queue();
$queue->redis->must('SET', lock_key('job'), 'somebody');
$lock = $queue->server->client(prefix())->lock('job');
$fences = array_map(fn () => $lock->acquire(0.01), range(1, WAITS));
same([], array_filter($fences), 'the lock stayed held');
between(WAITS, 3 * WAITS, $queue->redis->calls()['evalsha'], 'each wait: a try, leaving the queue, the last try');
done();
--EXPECT--
2 checks passed
