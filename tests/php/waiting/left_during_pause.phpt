--TEST--
A waiter leaves while a CLIENT PAUSE holds its BLPOP back: the server lives on, and the next waiter is served
--EXTENSIONS--
redislock
pcntl
posix
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
if (redis_is_before('6.2')) {
	die('skip Redis 6.0 has no CLIENT PAUSE WRITE');
}
?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/waiting.inc';

$queue = new Queue();
$holder = $queue->server->client(prefix())->lock('job', 60.0);
$fence = $holder->acquire();
$line = $queue->line(['w1'], before: 'pcntl_async_signals(true); pcntl_signal(SIGUSR1, fn () => throw new Exception("enough"));') + $queue->line(['w2']);
[$id] = $queue->blockedIds();
$queue->redis->must('CLIENT', 'PAUSE', '60000', 'WRITE');
// An administrator ends the BLPOP of w1. It blocks again, and this time it meets the pause.
same(1, $queue->redis->must('CLIENT', 'UNBLOCK', $id), 'w1 is unblocked');
wait_until(fn () => preg_match("/^id=$id .* flags=\S*b\S* .* cmd=blpop /m", $queue->redis->must('CLIENT', 'LIST')) === 1, 'its BLPOP is held back');
$line['w1']->signal('USR1');
same(['thrown' => 'Exception: enough'], $line['w1']->hear(), 'w1 leaves');
wait_until(fn () => !str_contains($queue->redis->must('CLIENT', 'LIST'), "id=$id "), 'the server has noticed');
$queue->redis->must('CLIENT', 'UNPAUSE');
same(true, $holder->release(), 'the holder gives it back');
$queue->checkServed(['w2' => $line['w2']]);
same(['w2'], check_history($queue->history, fence: $fence), 'w2 was inside');
$calls = $queue->redis->calls();
$others = redis_is_before('7.0') ? $queue->redis->callsByOthers('client') : $calls['client|unblock'] - 1;
same([0, 0], [$others, $calls['client|id'] ?? 0], 'nobody but the administrator has used CLIENT UNBLOCK');
wait_until(fn () => $queue->keys() === [fence_key('job')], 'nothing but the fence key is left');
same(['output' => '', 'status' => 0], $line['w1']->end(), 'w1 ended well');
done();
?>
--EXPECT--
10 checks passed
