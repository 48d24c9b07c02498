--TEST--
Another library deletes its lock just before the deadline: the last try gets it
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/fault_proxy.inc';
require __DIR__ . '/waiting.inc';

$queue = new Queue();
$proxy = FaultProxy::before($queue->server);
$queue->redis->must('SET', lock_key('job'), 'somebody', 'PX', 60000);
$queue->redis->must('CONFIG', 'RESETSTAT');
// Too short for a poke: only the last try can find out.
// The proxy keeps that try back, in case this process pauses before it has deleted the lock.
$proxy->onCommand('acquire', 'hold', skip: 1);
$waiter = $queue->waiter('w1', wait: 0.8, hold: 0.5, client: ['servers' => $proxy->dsn(), 'timeout' => 60.0]);
$proxy->waitAnswered('acquire', 1);
$queue->redis->must('DEL', lock_key('job'));
$proxy->waitHeld(1);
$proxy->release();
wait_until(fn () => file_exists($queue->history), 'it got the lock');
same(0, $queue->redis->calls()['rpush'] ?? 0, 'and nobody had woken it');
$got = $waiter->hear();
between(0.8, 30.0, $got['waited'], 'at the deadline');
same(true, $got['released'], 'and it was its lock');
done();
?>
--EXPECT--
3 checks passed
