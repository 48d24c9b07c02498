--TEST--
A worker whose clock is behind gets its lock, and its next deadline follows the server's clock
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
require __DIR__ . '/clock.inc';
if (c_compiler() === null) {
	echo 'skip no C compiler';
}
?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/clock.inc';

const WORKER = <<<'PHP'
	[$dsn, $kind] = $argument;
	$client = new RedisLock\Client($dsn, connectTimeout: 60.0, timeout: 60.0);
	for (;;) {
		$ttl = hear();
		$lock = match ($kind) {
			'permit' => $client->semaphore($kind, 2, $ttl),
			'set' => $client->locks([$kind, 'second of the set'], $ttl),
			default => $client->lock($kind, $ttl, label: 'a label'),
		};
		tell(($kind === 'token' ? $lock->acquire(token: 'owner') : $lock->acquire()) && $lock->release());
	}
	PHP;

$clock = new WallClock(3600.0);
$server = $clock->server(tcp: false);
$redis = $server->connect();
$redis->must('CONFIG', 'SET', 'slowlog-log-slower-than', 0);

/** @return list<float> how many seconds after its arrival each deadline of one acquisition was */
$deadlines = function (Worker $worker, float $ttl, string $what) use ($redis): array {
	$redis->must('SLOWLOG', 'RESET');
	same(true, $worker->ask($ttl), "$what: the lock is acquired and released");
	$seconds = [];
	foreach ($redis->must('SLOWLOG', 'GET', 128) as [, $arrival, , $words]) {
		foreach (preg_grep('/^~</', $words) as $deadline) {
			$seconds[] = substr($deadline, 2) / 1e6 - $arrival;
		}
	}
	return $seconds;
};

foreach (['lock', 'token', 'permit', 'set'] as $kind) {
	$worker = new Worker(WORKER, [$server->dsn(), $kind]);
	same([], $deadlines($worker, 30.0, $kind), "$kind: a short lease has no deadline");
	between(-3600, -3500, min($deadlines($worker, 30.001, $kind)), "$kind: the first deadline has passed");
	$next = $deadlines($worker, 30.001, $kind);
	between(0, 62, min($next), "$kind: no deadline of the next call has passed");
	between(0, 62, max($next), "$kind: none is more than a timeout ahead");
}
done();
--EXPECT--
28 checks passed
