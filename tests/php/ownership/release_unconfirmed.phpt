--TEST--
release(confirm: false) writes the release and does not wait for its answer; if that cannot be, it is like release()
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/fault_proxy.inc';
require __DIR__ . '/../metrics/metrics.inc';

$server = RedisServer::start();
$redis = $server->connect();
$proxy = FaultProxy::before($server);
$lock = $proxy->client(timeout: 5.0)->lock('job', 60.0);

same(false, $lock->release(confirm: false), 'never held: false');
same(0, $proxy->count(), 'and nothing was sent');

// Its answer is on its way until the test lets it go, so a call that waits for it would fail after 5 seconds.
$lock->acquire();
$proxy->forget();
$proxy->onReply('release', 'hold');
adds(['released' => 1], fn () => same(true, $lock->release(confirm: false), 'true'), 'it counts as released');
$proxy->waitHeld(1);
same([false, null, 0.0], [$lock->isHeld(), $lock->token(), $lock->remaining()], 'the object does not hold it');
same(1, $proxy->count(), 'one command');
check(is_free('job', $redis), 'and the lock is free');
same(false, $lock->release(confirm: false), 'a second time there is nothing to give back');
$proxy->release();
$proxy->forget();
for ($i = 0; $i < 300; $i++) {
	$lock->acquire() > 0 && $lock->release(confirm: false) || throw new Exception('not acquired');
}
same(600, $proxy->count(), 'two commands a cycle, and the next acquire() gets its own answer');
$lock->acquire(0.0, 'chosen');
$lock->release(confirm: false);
same(true, $lock->acquire() > 0, 'with a chosen token');
$lock->release();
same('done', $lock->synchronized(fn (int $fence, RedisLock $lock) => $lock->release(confirm: false) ? 'done' : 'lost'), 'within synchronized()');

// Nobody hears that the lock was taken away. The counters do.
$forced = function (callable $end) use (&$lock, $redis): void {
	$lock->acquire();
	$redis->must('DEL', lock_key('job'));
	$end();
	$lock = null;
};
$next = fn () => $proxy->client(timeout: 5.0)->lock('next', 60.0)->synchronized(fn () => true);
$cycle = ['attempts' => 1, 'acquired' => 1];
adds([...$cycle, 'released' => 1], fn () => $forced(fn () => same(true, $lock->release(confirm: false), 'taken away: it cannot know')), 'taken away');
adds([...$cycle, 'released' => 1, 'lost' => 1], $next, 'the next call reads the answer, and counts the loss');
$lock = $proxy->client(timeout: 5.0)->lock('job', 60.0);
adds([...$cycle, 'released_automatically' => 1], fn () => $forced(fn () => true), 'the same with a destructor');
adds([...$cycle, 'released' => 1, 'lost' => 1], $next, 'the next call counts that, too');

// The end of a process reads the last answers.
foreach (['release()' => '$lock->release(confirm: false);', 'the end of the object' => ''] as $what => $end) {
	$proxy->onReply('release', 'delay', ms: 50);
	$code = "\$client = new RedisLock\\Client('{$proxy->dsn()}', prefix()); \$lock = \$client->lock('last', 60.0); \$lock->acquire(); \$client->forceRelease('last'); $end";
	same(['output' => '', 'status' => 0], run_php($code), "taken away, and $what is the last thing in a process");
}

// The lease is over: then the answer is worth waiting for.
$late = $proxy->client()->lock('late', 1.0, false);
$late->acquire();
wait_until(fn () => !$late->isHeld(), 'the lease is over');
wait_until_free('late', $redis);
$proxy->forget();
adds(['released_late' => 1], fn () => same(false, $late->release(confirm: false), 'after the lease: false'), 'late');
same(1, $proxy->count('release'), 'because it asked');

// A server that hangs: the release is written, and run when the server continues.
$lock = $server->client(prefix(), timeout: 5.0)->lock('job', 60.0);
$lock->acquire();
$server->signal('STOP');
same(true, $lock->release(confirm: false), 'the server hangs: true');
$server->signal('CONT');
wait_until(fn () => is_free('job', $redis), 'the lock is free when the server continues');

// The connection is gone: like release(), on a new one.
$lock->acquire();
$redis->must('CLIENT', 'KILL', 'TYPE', 'normal', 'SKIPME', 'yes');
same(true, $lock->release(confirm: false), 'the connection was closed: released on another one');
check(is_free('job', $redis), 'it is free when the call returns');
$lock->acquire();
$server->restart();
same(false, $lock->release(confirm: false), 'the server was restarted, and has forgotten the lock: false');
$lock->acquire();
$server->kill();
throws(RedisLock\ConnectionException::class, fn () => $lock->release(confirm: false), 'the server is gone');
same(true, $lock->isHeld(), 'then the lease still counts, as after release()');
done();
?>
--EXPECT--
27 checks passed
