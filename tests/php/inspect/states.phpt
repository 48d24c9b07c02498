--TEST--
inspect() for every state of a lock
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$client = client();
$empty = ['held' => false, 'token' => null, 'remaining' => null, 'fence' => null, 'waiters' => false];
same($empty, $client->inspect('job'), 'never heard of');
same(0, redis()->must('EXISTS', lock_key('job'), fence_key('job')), 'looking makes nothing');

$lock = $client->lock('job', 60.0);
$fence = $lock->acquire();
$before = lock_state('job');
$seen = $client->inspect('job');
between(50.0, 60.0, $seen['remaining'], 'held: remaining in seconds');
same(['held' => true, 'token' => $lock->token(), 'remaining' => $seen['remaining'], 'fence' => $fence, 'waiters' => false], $seen, 'held: the rest');
same($before, lock_state('job'), 'looking changes nothing');
$lock->release();
same(['fence' => $fence] + $empty, array_merge(['fence' => null], $client->inspect('job')), 'given back: the last fence is known');
redis()->must('DEL', fence_key('job'));
same($empty, $client->inspect('job'), 'the fence key is lost');

redis()->must('SET', lock_key('job'), "other\0library");
same(['held' => true, 'token' => "other\0library", 'remaining' => INF, 'fence' => null, 'waiters' => false], $client->inspect('job'), 'a lock without a time to live');
redis()->must('SET', lock_key('job'), 'soon over', 'PX', 60_500);
$began = hrtime(true);
[$before, $rest] = [redis()->must('PTTL', lock_key('job')) / 1000, $client->inspect('job')['remaining']];
between($before - (hrtime(true) - $began) / 1e9 - 0.002, $before, $rest, 'the rest has its fraction of a second');
redis()->must('SET', lock_key('job'), 'handoff:123', 'PX', 60000);
same($empty, $client->inspect('job'), 'a reservation for a waiter is not held');
redis()->must('SET', side_key(lock_key('job'), 'wait'), '1', 'PX', 60000);
same(true, $client->inspect('job')['waiters'], 'somebody waits');
redis()->must('DEL', lock_key('job'), side_key(lock_key('job'), 'wait'));

foreach (['abc' => null, '-1' => null, '123' => 123, (string) (2 ** 53 - 1) => 2 ** 53 - 1, (string) (2 ** 53) => null, str_repeat('9', 400) => null] as $stored => $shown) {
	redis()->must('SET', fence_key('job'), (string) $stored, 'PX', 60000);
	same($shown, $client->inspect('job')['fence'], 'a stored fence of ' . substr((string) $stored, 0, 20));
}
redis()->must('DEL', fence_key('job'));
redis()->must('RPUSH', fence_key('job'), 'x');
same(null, $client->inspect('job')['fence'], 'a fence key of another type');
redis()->must('DEL', fence_key('job'));
redis()->must('RPUSH', lock_key('job'), 'x');
server_error('WRONGTYPE', fn () => $client->inspect('job'), 'a lock key of another type');
redis()->must('DEL', lock_key('job'));

// The holders of a shared lock are a list within one string: "LEFT PERMITS LENGTH TOKEN" for each.
$server = RedisServer::start();
$proxy = FaultProxy::before($server);
$client = $proxy->client(timeout: 60.0);
$client->inspect('job');
$answer = function (string $holders, string $details = '') use ($proxy): void {
	$proxy->onCommand('inspect', 'run', script: "return {1, '', 9, '5', 0, 0, '$holders', '$details'}");
};
foreach (['9 1 4 abc', '9 1 50000000 abc', '9 1 -1 abc', '9 1 3 abc9 1', '9 1 3', 'inf 1 8 4000 abc'] as $holders) {
	$answer($holders);
	throws(RedisLock\ServerException::class, fn () => $client->inspect('job'), "\"$holders\"", 'unexpected answer');
}
$answer('9 1 3 abc', '99999999999999999999 1~2 host');
same(null, $client->inspect('job', details: true)['holders'][0]['details'], 'details with a wrong length');
done();
?>
--EXPECT--
27 checks passed
