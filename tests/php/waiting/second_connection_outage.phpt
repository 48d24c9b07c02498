--TEST--
A second connection that has failed together with the server does not cost the waiter its next place
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/waiting.inc';

$queue = new Queue(['appendonly' => 'yes', 'appendfsync' => 'always']);
// Because of the database, the second connection waits for an answer before it is used.
$queue->redis->must('SELECT', '1');
$queue->redis->must('SET', lock_key('job'), 'another');
$patience = ['connectTimeout' => 60.0, 'timeout' => 60.0, 'retryFor' => 60.0];
$waiter = $queue->waiter('w1', 600.0, client: ['servers' => $queue->server->dsn('', 'db=1')] + $patience);
$queue->waitForBlocked(1);
$queue->server->signal('STOP');
usleep(1_500_000);
$queue->server->kill();
$queue->server->boot();
$queue->redis = $queue->server->connect();

wait_until(fn () => $queue->blpops() > 0, 'it waits again');
usleep(2_500_000);
same(1, $queue->blpops(), 'and stays in the wait list');
done();
--EXPECT--
1 checks passed
