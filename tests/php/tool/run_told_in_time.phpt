--TEST--
redislock run: a command is told before its lease is over, however long the server may take to answer
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start();
$tools = [];
foreach (['4' => '', '5' => 'timeout=60', '6' => 'timeout=0.3', '7' => ''] as $ttl => $options) {
	$tools[$ttl] = new Tool(
		['run', '--wait', '30', '--ttl', (string) $ttl, "job $ttl", '--', 'sh', '-c', 'trap "echo told; exit 5" TERM; echo runs; while :; do sleep 0.05; done'],
		['REDISLOCK_SERVERS' => $server->dsn('', $options === '' ? '' : "db=0&$options")],
		settings: ['redislock.timeout' => '60', 'redislock.connect_timeout' => '60'],
	);
	same('runs', $tools[$ttl]->line(), "$ttl s: it runs");
}
$server->signal('STOP');
foreach ($tools as $ttl => $tool) {
	$end = $tool->end();
	same(["told\n", 79], [$end['out'], $end['status']], "$ttl s: the command was told");
	check(str_contains($end['err'], 'could not be renewed'), "$ttl s: a renewal was tried", err: $end['err']);
	check(str_contains($end['err'], 'the lock was not renewed and is about to expire') && !str_contains($end['err'], 'is over'), "$ttl s: it was told while the lease lasted", err: $end['err']);
}
$server->signal('CONT');
done();
?>
--EXPECT--
16 checks passed
