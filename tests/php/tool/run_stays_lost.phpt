--TEST--
redislock run does not acquire a lost lock again after a rival, an operator or a failure
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/lost_lock.inc';
require __DIR__ . '/../include/fault_proxy.inc';
require __DIR__ . '/../quorum/quorum.inc';

$server = RedisServer::start();
// A new proxy flushes the server's scripts to learn their names, so no job may be running yet.
$proxies = ['inspect' => FaultProxy::before($server), 'acquire' => FaultProxy::before($server)];
$client = $server->client(prefix(), timeout: 30.0);
$redis = $server->connect();
$operator = fn (string ...$words) => same(0, tool([...$words, '-s', $server->dsn()])['status'], $words[0]);
$finish = fn (string $name) => $client->lock($name)->synchronized(fn () => null);

$afterLoss = [
	'holds it' => fn (string $name) => $client->lock($name, 600.0, autoRelease: false)->acquire(),
	'has had it' => $finish,
	'has read' => fn (string $name) => $client->lock($name)->synchronizedRead(fn () => null),
	'has had a permit' => fn (string $name) => $client->semaphore($name, 2)->synchronized(fn () => null),
	'has had a set' => fn (string $name) => $client->locks([$name, 'other'])->synchronized(fn () => null),
	'uses SET NX' => fn (string $name) => $redis->must('SET', lock_key($name), 'other', 'NX'),
	'raises its fence' => fn (string $name) => $operator('raise-fence', $name, '5'),
];
$withoutLoss = [
	'forces it' => fn (string $name) => $operator('release', '--force', '-y', $name),
	'has its token' => fn (string $name) => $operator('release', '--token', $client->inspect($name)['token'], $name),
	'forces it after an eviction' => function (string $name) use ($redis, $operator): void {
		$redis->must('DEL', fence_key($name));
		$operator('release', '--force', '-y', $name);
	},
	'calls forceRelease() after an eviction' => function (string $name) use ($redis, $client): void {
		$redis->must('DEL', fence_key($name));
		$client->forceRelease($name);
	},
	'forces it, but may not attach' => function (string $name) use ($redis, $server): void {
		$redis->must('ACL', 'SETUSER', 'operator', 'on', '>secret', '~*', '+@all', '-time');
		$dsn = str_replace('://', '://operator:secret@', $server->dsn());
		same(0, tool(['release', '--force', '-y', $name, '-s', $dsn])['status'], 'release');
	},
];
$tools = [];
foreach ($afterLoss + $withoutLoss as $name => $rival) {
	$tools[$name] = start_job($server->dsn(), $name);
	// No renewal may come between the rival's steps.
	$tools[$name]->signal('STOP');
	if (isset($afterLoss[$name])) {
		forget_lock($server, $name);
	}
	$rival($name);
	$tools[$name]->signal('CONT');
}

// Redis fails again just after it has reported the loss.
$failing = [];
foreach ($proxies as $command => $proxy) {
	$failing[$command] = start_job($proxy->dsn(), $command);
	$proxy->onCommand($command, 'answer', bytes: "-ERR out of order\r\n");
	forget_lock($server, $command);
}

// After raise-fence, a crash gives a rival a smaller token than the job's, or a snapshot gives it the same one.
$ahead = [];
foreach (['crash', 'snapshot'] as $name) {
	$redis->must('SET', fence_key($name), 8_000_000_000_000_000);
	$ahead[$name] = start_job($server->dsn(), $name);
	$ahead[$name]->signal('STOP');
	forget_lock($server, $name);
	if ($name === 'snapshot') {
		$redis->must('SET', fence_key($name), 8_000_000_000_000_000);
	}
	$finish($name);
	$ahead[$name]->signal('CONT');
}

$quorum = Quorum::start(3);
$deleted = start_job(implode(',', $quorum->dsns()), 'deleted');
$broken = start_job(implode(',', $quorum->dsns()), 'broken');
$deleted->signal('STOP');
$quorum->each(null, fn (RespConnection $node) => $node->must('DEL', lock_key('deleted')));
$deleted->signal('CONT');
same(0, tool(['release', '--force', '-y', 'broken', '-s', implode(',', $quorum->dsns())])['status'], 'on a quorum');

$tool = start_job($server->dsn(), 'short', ttl: 600);
forget_lock($server, 'short');
$finish('short');
$tool->type("0\n");
same(79, $tool->end()['status'], 'a rival that only the release finds');
$tool = start_job($server->dsn(), 'background', ttl: 600, before: 'sleep 60 &');
forget_lock($server, 'background');
$finish('background');
$tool->type("0\n");
same(79, $tool->end()['status'], 'a rival that only the hand-over finds');

foreach ($tools as $name => $tool) {
	is_terminated($tool, "somebody who $name", 'taken or broken');
}
foreach ($failing as $command => $tool) {
	is_terminated($tool, "$command fails, and is not tried again", 'out of order');
}
foreach ($ahead as $name => $tool) {
	is_terminated($tool, "a rival that a $name hides", "ahead of the server's clock");
}
is_terminated($broken, 'a broken lock on a quorum', 'taken or broken');
$deleted->until('so it was acquired again', 2);
$full = (new RedisLock\Client($quorum->dsns(), prefix(), timeout: 30.0))->lock('full', 60.0);
$full->acquire(30.0);
$quorum->each(null, fn (RespConnection $node) => $node->must('CONFIG', 'SET', 'maxmemory', '1'));
same(0, tool(['release', '--force', '-y', 'full', '-s', implode(',', $quorum->dsns())])['status'], 'a full quorum');
$quorum->each(null, fn (RespConnection $node) => $node->must('CONFIG', 'SET', 'maxmemory', '0'));
$quorum->each(null, fn (RespConnection $node) => $node->must('FLUSHALL'));
is_terminated($deleted, 'nodes that have lost their data are in quarantine', 'sits out');
done();
--EXPECT--
47 checks passed
