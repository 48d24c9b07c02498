--TEST--
No second connection can be had: the wait goes on with one
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/waiting.inc';

$queue = new Queue(['maxclients' => '4']);
$holder = $queue->server->client(prefix())->lock('job', 60.0);
$fence = $holder->acquire();
$others = [$queue->server->connect()];
$others[0]->must('PING');
$line = $queue->line(['w1']);
same(4, (int) $queue->redis->info('clients')['connected_clients'], 'there is room for nobody else');
wait_until(fn () => (int) $queue->redis->info('stats')['rejected_connections'] > 0, 'a second connection is refused');
wait_until(fn () => $queue->blpops() >= 3, 'it blocks again and again');
same(true, $holder->release(), 'the holder gives it back');
$queue->checkServed($line);
same(['w1'], check_history($queue->history, fence: $fence), 'it was inside');

// Also if nobody releases: the lease of a holder that is gone ends, and the wait ends.
// A wait in this process, or a closed connection that the server has not noticed, would take the next waiter's place.
$room = fn () => wait_until(fn () => (int) $queue->redis->info('clients')['connected_clients'] === 3, 'one more can connect');
$gone = $queue->server->client(prefix())->lock('job', 600.0);
wait_until_free('job', $queue->redis);
check($gone->acquire() > 0, 'the lock is taken again');
$room();
$line = $queue->line(['w2']);
$gone->detach();
$queue->redis->must('PEXPIRE', lock_key('job'), 2500);
$queue->checkServed($line);
wait_until_free('job', $queue->redis);
check($gone->acquire() > 0, 'and again');
foreach ([0.3, 1.5] as $wait) {
	$room();
	// Not line(): the wait may be over before this process has seen it blocked.
	$line = ["w$wait" => $queue->waiter("w$wait", $wait)];
	same(['fence' => null, 'released' => null], array_diff_key($line["w$wait"]->hear(), ['waited' => 0]), "$wait s: null at the end of the wait");
	$line["w$wait"]->end();
}
done();
?>
--EXPECT--
13 checks passed
