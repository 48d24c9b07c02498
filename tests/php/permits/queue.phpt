--TEST--
Waiters are served in order with a minimal ACL, and with full memory
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/permits.inc';

$queue = new Queue(['maxmemory-policy' => 'noeviction']);
$redis = $queue->redis;
$exclusive = '~test:* ~{test:*}:redislock:* +eval +evalsha +blpop +del +exists +get +llen +lpush +ltrim +pexpire +pttl'
	. ' +rpush +set +time';
$exclusive = str_replace('test:', prefix(), $exclusive);
$permits = '+incr +lpop +lrange +pexpireat +zadd +zcard +zrange +zrem +zremrangebyscore +zscore';
$redis->must('ACL', 'SETUSER', 'app', 'on', '>x', ...explode(' ', "$exclusive $permits"));
$redis->must('ACL', 'SETUSER', 'writer', 'on', '>x', ...explode(' ', $exclusive));
$client = new RedisLock\Client($dsn = $queue->server->dsn('app:x'), prefix());

$lines = [
	['2/2', ['1/2', '2/2', '1/2', '2/2', '1/2', '2/2']],
	['read', ['write', 'write', 'read', 'write']],
	['write', ['write', '1/1', 'write', '1/1']],
];
foreach ([[0, 0], [1, 0], [2, 0], [0, 1], [1, 1]] as [$number, $maxmemory]) {
	[$holds, $wants] = $lines[$number];
	take($holder = lock_for($client, $holds, 60.0), $holds, 30.0);
	$redis->must('CONFIG', 'SET', 'maxmemory', $maxmemory);
	$line = [];
	foreach ($wants as $i => $what) {
		$line["w$i"] = permit_worker($queue, "w$i", $what, servers: $dsn);
		$queue->waitForBlocked($i + 1);
	}
	same(
		[null, null],
		[$client->lock('job')->acquire(0.05), take(lock_for($client, $holds, 60.0), $holds, 0.0)],
		'a writer that gives up lets nobody pass'
	);
	array_map(fn (Worker $worker) => $worker->tell('leave'), $line);
	$holder->release();
	array_map(fn (Worker $worker) => [$worker->hear(), $worker->hear()], $line);
	same(array_keys($line), check_permits($queue->history), "behind $holds, maxmemory $maxmemory");
	unlink($queue->history);
	$redis->must('CONFIG', 'SET', 'maxmemory', 0);
}
same([], array_filter($redis->must('ACL', 'LOG'), fn (array $entry) => in_array('lua', $entry, true)), 'none refused');

($reader = $client->lock('job', 60.0))->acquireRead(30.0);
foreach ([0.001, 0.05] as $wait) {
	same(null, $client->lock('job')->acquire($wait), 'a writer gives up');
	wait_until(fn () => $redis->must('EXISTS', side_key(lock_key('job'), 'queue')) === 0, 'it has left');
	check((fn ($reader) => $reader->acquireRead())($client->lock('job')) > 0, 'and keeps no reader out');
}
$writer = permit_worker($queue, 'limited', 'write', servers: $queue->server->dsn('writer:x'));
wait_until(fn () => ($brief = $client->lock('job'))->acquireRead() === null, 'it keeps later readers out');
$reader->release();
check($writer->hear() > 0, 'a writer needs no permission for sorted sets');

$redis->must('ACL', 'SETUSER', 'app', '-rpush');
$client->semaphore('unwoken', 1, 0.5, autoRelease: false)->acquire(30.0);
[$seconds, $fence] = [microtime(true), acquire_briefly($client->semaphore('unwoken', 1), 60.0)];
check($fence > 0 && microtime(true) - $seconds < 60.0, 'a waiter that cannot be woken is served before its last try');
done();
--EXPECT--
47 checks passed
