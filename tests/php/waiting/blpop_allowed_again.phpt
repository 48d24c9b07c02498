--TEST--
A process that was refused BLPOP returns to the wait list once it is allowed
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/waiting.inc';

$queue = new Queue();
$queue->redis->must('ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '+@all', '-blpop');
$holder = $queue->server->client(prefix())->lock('job', 600.0);
$holder->acquire();
$line = ['w1' => $queue->waiter('w1', 600.0, client: ['servers' => $queue->server->dsn('app:secret')])];
wait_until(fn () => $queue->redis->must('ACL', 'LOG') !== [], 'BLPOP is refused');
$queue->redis->must('ACL', 'SETUSER', 'app', '+blpop');
wait_until(fn () => $queue->blocked() === 1, 'the waiter blocks', 30.0, 0.1);
same(true, $holder->release(), 'the holder gives it back');
$queue->checkServed($line);
done();
--EXPECT--
3 checks passed
