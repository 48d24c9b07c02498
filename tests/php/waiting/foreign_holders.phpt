--TEST--
While SET NX clients take turns, whose releases wake nobody, a waiter looks at the lock often
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/waiting.inc';

$queue = new Queue();
$nextTurn = fn () => $queue->redis->must('SET', lock_key('job'), bin2hex(random_bytes(16)), 'PX', 60000);
$nextTurn();
// The manual's user may not send PING either.
$queue->redis->must('ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '+@all', '-ping');
$line = $queue->line(['w1'], client: ['servers' => $queue->server->dsn('app:secret')]);
$queue->redis->must('CONFIG', 'RESETSTAT');
// Once a second would not be enough for the 30 seconds that this waits.
wait_until(fn () => $nextTurn() && $queue->commands() >= 80, 'the waiter looks often', every: 0.02);
same(false, file_exists($queue->history), 'it has not got in');
$queue->redis->must('DEL', lock_key('job'));
$queue->checkServed($line);
same([], $queue->redis->must('ACL', 'LOG'), 'no look was denied');
done();
--EXPECT--
4 checks passed
