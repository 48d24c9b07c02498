--TEST--
After the last waiter has left, a release leaves the lock free for SET NX, and the next waiter is not woken in vain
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
$flag = side_key($key, 'wait');
$withdrawal = sprintf('"3" "%s" "%s" "%s"', $key, side_key($key, 'wake'), $flag);
$lock = $client->lock('job', 60.0);
$set = $client->locks(['another', 'job'], 60.0);
$permit = $client->semaphore('job', 2, 60.0);
$dropped = $client->lock('job', 60.0);
$worker = new Worker(<<<'PHP'
	$lock = (new RedisLock\Client(...$argument))->lock('job', 60.0);
	hear();
	tell($lock->acquire());
	hear();
	PHP, ['servers' => $queue->server->dsn(), 'prefix' => prefix()]);
$cases = [
	'release()' => [$lock->acquire(...), $lock->release(...)],
	'Client::release()' => [$lock->acquire(...), fn () => $client->release('job', $lock->detach())],
	'forceRelease()' => [$lock->acquire(...), function () use ($client, $lock) {
		$lock->detach();
		$client->forceRelease('job');
	}],
	'a set' => [$set->acquire(...), $set->release(...)],
	'a reader' => [$lock->acquireRead(...), $lock->release(...)],
	'a permit' => [$permit->acquire(...), $permit->release(...)],
	'a destructor' => [function () use (&$dropped) {
		return $dropped->acquire();
	}, function () use (&$dropped) {
		$dropped = null;
	}],
	'the end of a process' => [function () use ($worker) {
		$worker->tell('acquire');
		return $worker->hear();
	}, $worker->end(...)],
];
foreach ($cases as $case => [$acquire, $release]) {
	$queue->redis->must('DEL', $flag);
	$acquire();
	same(null, $client->lock('job')->acquire(0.02), "$case: a waiter has been there");
	// This call comes after all that the waiter has sent. The flag must outlast a pause of this test.
	$client->inspect('job');
	$queue->redis->must('SET', $flag, $queue->redis->must('GET', $flag) ?? '1', 'PX', 60000);
	$monitor = $queue->server->connect();
	$monitor->must('MONITOR');
	$release();
	$reserved = false;
	while (!str_contains($command = $monitor->read(), $withdrawal) || !$reserved) {
		$reserved = $reserved || str_contains($command, "\"SET\" \"$key\" \"handoff:");
	}
	$monitor->close();
	same(null, $queue->holder(), "$case: the key is gone");
}

$lock->acquire();
$queue->redis->must('CONFIG', 'RESETSTAT');
$line = $queue->line(['w1']);
same(1, $queue->blpops(), 'the waiter has blocked only once');
$lock->release();
$queue->checkServed($line);
done();
--EXPECT--
19 checks passed
