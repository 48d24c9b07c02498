--TEST--
A server that is still loading is a ServerException LOADING, and is waited for within a wait
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

// It reads 300 keys from its file and takes its time for each. Redis 6 answers only after every 2 MB.
$options = redis_is_before('7.0') ? ['rdbcompression' => 'no'] : ['loading-process-events-interval-bytes' => '1024'];
$server = RedisServer::start(['save' => '', 'dbfilename' => 'dump.rdb', ...$options]);
$redis = $server->connect();
for ($i = 0; $i < 300; $i++) {
	$redis->must('SET', "filler:$i", str_repeat(chr(65 + $i % 26) . $i, redis_is_before('7.0') ? 80_000 : 1000));
}
$redis->must('SAVE');
$slow = RedisServer::start(['dir' => $server->dir, 'dbfilename' => 'dump.rdb', ...$options, 'key-load-delay' => '20000'], loading: true);
$client = $slow->client('test:', timeout: 30.0, retryFor: 60.0);
server_error('LOADING', fn () => $client->lock('job')->acquire(), 'acquire()');
server_error('LOADING', fn () => $client->inspect('job'), 'inspect()');
$lock = $client->lock('job');
check($lock->acquire(60.0) > 0, 'acquire() with a wait gets it once the server has loaded');
same(true, $lock->release(), 'and release() works');
done();
?>
--EXPECT--
6 checks passed
