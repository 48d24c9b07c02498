--TEST--
Full memory and missing rights: a clear answer, nothing stays locked, and who is inside gets out
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/permits.inc';

$queue = new Queue(['maxmemory-policy' => 'noeviction']);
$redis = $queue->redis;
$client = $queue->server->client(prefix());
$held = [$client->semaphore('job', 2, 60.0), $client->semaphore('job', 2, 60.0)];
$held[0]->acquire();
$writer = $client->lock('writer', 60.0);
$writer->acquire();
$redis->must('CONFIG', 'SET', 'maxmemory', '1');
server_error('OOM', fn () => $client->semaphore('free', 2)->acquire(), 'a semaphore that nobody uses');
server_error('OOM', fn () => $client->lock('free')->acquireRead(), 'a shared lock that nobody uses');
same([0, 0], [$redis->must('EXISTS', lock_key('free')), $redis->must('EXISTS', side_key(lock_key('free'), 'holders'))], 'nothing was made');
same([null, null], [$client->lock('writer')->acquireRead(), $client->lock('writer')->acquireRead(0.05)], 'contention is contention');
check($held[1]->acquire() > 0, 'what is in use already can be shared');
same([null, null], [$client->semaphore('job', 2)->acquire(), $client->semaphore('job', 2)->acquire(0.05)], 'up to its limit');
same([true, true], [$held[0]->renew(90.0), $held[0]->release()], 'renew() and release() work');
$held[0]->acquire();
$line = permit_line($queue, ['a' => '1/2', 'b' => '2/2']);
same(true, $held[0]->release(), 'release() with waiters works');
check($line['a']->hear() > 0, 'and the first one has its turn');
same([true, true], [$line['a']->ask('leave'), $held[1]->release()], 'both are given back');
check($line['b']->hear() > 0, 'the second one, too');
same(true, $line['b']->ask('leave'), 'and given back');
same(true, $client->forceRelease('writer'), 'released by force');
$redis->must('CONFIG', 'SET', 'maxmemory', '0');
wait_until(fn () => $redis->must('EXISTS', lock_key('job')) === 0, 'nothing stays locked', 5.0);

// Each right that the scripts for permits need, and the others do not.
foreach (['zadd', 'zcard', 'zrange', 'zrem', 'zremrangebyscore', 'zscore', 'incr', 'lpop', 'lrange'] as $command) {
	$redis->must('ACL', 'SETUSER', "no$command", 'on', '>x', '~*', '+@all', "-$command");
	$limited = new RedisLock\Client($queue->server->dsn("no$command:x"), prefix());
	check($limited->lock('other')->synchronized(fn () => true), "no $command: exclusive locks work");
	foreach (['read' => 0, '1/1' => 2] as $wants => $others) {
		$lock = lock_for($limited, $wants, 0.6);
		$full = lock_for($client, $wants, 0.3);
		$others && $full->acquire(1.0);
		$refused = null;
		try {
			take($lock, $wants, 0.0);
			$lock->release();
		} catch (RedisLock\ServerException $refused) {
		}
		// The polyfill only passes on what Redis says.
		if (!on_polyfill()) {
			check($refused === null || preg_match("/\+$command\b/", $refused->getMessage()) === 1, "no $command: the message names it", thrown: $refused);
		}
		wait_until(fn () => acquire_briefly($client->lock('job')) !== null, "no $command: $wants: it is free after the lease", 5.0);
		wait_until(fn () => $redis->must('EXISTS', lock_key('job')) === 0, 'free again', 5.0);
	}
}
done();
?>
--EXPECTREGEX--
(44|polyfill: 26) checks passed
