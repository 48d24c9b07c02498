--TEST--
redislock run says what Redis answered to the renewals of a lease that it loses
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/tool.inc';

// With this timeout the tool has no time for a renewal of its own.
$server = RedisServer::start();
$tool = new Tool(
	['run', '--wait', '30', '--ttl', '4', 'job', '--', 'sh', '-c', 'echo runs; exec sleep 60'],
	['REDISLOCK_SERVERS' => $server->dsn('', 'timeout=60')],
);
same('runs', $tool->line(), 'it runs');
$server->connect()->must('ACL', 'SETUSER', 'default', '-evalsha', '-eval');
$end = $tool->end();
same(79, $end['status'], 'the lease is lost');
check(preg_match('/last renewal failed .*NOPERM/', $end['err']) === 1, 'the cause', err: $end['err']);
done();
--EXPECT--
3 checks passed
