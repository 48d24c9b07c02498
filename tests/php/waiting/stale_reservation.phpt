--TEST--
A reservation that nobody picks up never makes a free lock look held; one that is picked up does
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/waiting.inc';

$queue = new Queue();
$client = $queue->server->client(prefix());
$holder = $client->lock('job', 60.0);
$fence = $holder->acquire();
// A wait flag that nobody stands behind any more.
same(null, $client->lock('job')->acquire(0.05), 'a waiter has been there');
$reservation = $queue->reservationBy(fn () => same(true, $holder->release(), 'released'));
check($reservation !== null, 'the lock is reserved for nobody');
// As if the withdrawal had been lost. inspect() uses its connection, and so comes after it.
$client->inspect('job');
$queue->redis->must('SET', lock_key('job'), $reservation, 'PX', 60000);
$queue->redis->must('RPUSH', side_key(lock_key('job'), 'wake'), substr($reservation, strlen('handoff:')));
same(false, $client->inspect('job')['held'], 'inspect() calls it free');
$second = $client->lock('job', 60.0);
check($second->acquire() > $fence, 'acquire() without a wait gets it');
same(0, $queue->redis->must('EXISTS', side_key(lock_key('job'), 'wake')), 'and takes the wake-up away, which would be for nobody');
same(true, $second->release(), 'released');
check($second->acquire(60.0) > $fence, 'so does one that would wait');

// One that was picked up: its waiter is on its way, and was there first.
$line = $queue->line(['w1']);
$line['w1']->signal('STOP');
$reservation = $queue->pickedUpAfter(fn () => same(true, $second->release(), 'released'));
// So that it outlasts a pause. The next acquire cuts it to half a second again.
$queue->redis->must('SET', lock_key('job'), (string) $reservation, 'PX', 60000);
$seen = $client->lock('job')->acquire();
same([true, null], [$reservation !== null, $seen], 'acquire() without a wait does not get it');
$line['w1']->signal('CONT');
$queue->checkServed($line);
done();
?>
--EXPECT--
12 checks passed
