--TEST--
A reservation that would last longer than it was made for, because the clock was set back, ends all the same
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
$key = lock_key('job');
foreach (['ten minutes' => ['PX', 600000], 'no end at all' => []] as $left => $expiry) {
	// It was picked up, and who did that has died.
	$queue->redis->must('SET', $key, 'handoff:4711', ...$expiry);
	$begin = hrtime(true);
	same(null, $client->lock('job')->acquire(), "$left: acquire() without a wait does not get it");
	$ttl = $queue->redis->must('PTTL', $key);
	$hasEnded = in_array($ttl, [0, -2], true) && hrtime(true) - $begin > 490_000_000;
	check(($ttl >= 1 && $ttl <= 500) || $hasEnded, "$left: but it is over soon", ttl: $ttl);

	$queue->redis->must('SET', $key, 'handoff:4711', ...$expiry);
	$lock = $client->lock('job', 600.0);
	check($lock->acquire(30.0) > 0, "$left: a waiter gets it");
	// It is made while somebody waits already, who only looks at the lock now and then.
	$queue->redis->must('SET', $key, 'somebody', 'PX', 600000);
	$line = $queue->line(['w1']);
	$queue->redis->must('SET', $key, 'handoff:4711', ...$expiry);
	wait_until(fn () => !str_starts_with((string) $queue->holder(), 'handoff:4711'), "$left: who looks at it ends it");
	$queue->checkServed($line);
	$queue->redis->must('DEL', $key, side_key($key, 'wake'), side_key($key, 'wait'));
}
// A lease may be as long as it likes.
$queue->redis->must('SET', $key, 'somebody', 'PX', 600000);
same(null, $client->lock('job')->acquire(), 'held');
between(500000, 600000, $queue->redis->must('PTTL', $key), 'a lease is not cut');
done();
?>
--EXPECT--
12 checks passed
