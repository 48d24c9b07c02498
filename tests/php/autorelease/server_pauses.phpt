--TEST--
A thousand locks are given back while the server pauses for a moment, by destructors and by the end of a process
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

$server = RedisServer::start();
$redis = $server->connect();
$take = <<<'PHP'
	$client = new RedisLock\Client($argument, prefix(), timeout: 10.0);
	$locks = [];
	for ($i = 0; $i < 1000; $i++) {
		($locks[] = $client->lock("job $i", 600.0))->acquire() > 0 || throw new Exception('not acquired');
	}
	tell('held');
	hear();
	PHP;
$connections = fn () => (int) $redis->info('stats')['total_connections_received'];
foreach (['destructors' => '$locks = null; tell("given back"); hear();', 'the end of the process' => '', 'a fatal error' => 'ini_set("display_errors", "0"); unknown();'] as $how => $end) {
	$worker = new Worker($take . $end, $server->dsn());
	same('held', $worker->hear(), "$how: it holds them");
	same(1000, count($redis->must('KEYS', prefix() . 'job *')), "$how: they are there");
	$before = $connections();
	// A slow command, a fork for a snapshot and a fail-over do the same.
	$redis->must('CLIENT', 'PAUSE', '300');
	$worker->tell('go on');
	$how !== 'destructors' || same('given back', $worker->hear(), "$how: the process goes on");
	wait_until(fn () => $redis->must('KEYS', prefix() . 'job *') === [], "$how: all are given back");
	check($connections() - $before <= 1, "$how: over the connection that was there", opened: $connections() - $before);
	$worker->end();
}
done();
?>
--EXPECT--
10 checks passed
