--TEST--
redislock run terminates its job if Redis has no fencing token for it, and does not say that it has evicted nothing
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/lost_lock.inc';
require __DIR__ . '/../include/fault_proxy.inc';
require __DIR__ . '/../quorum/quorum.inc';

$server = RedisServer::start(['user' => ['blind', 'on', '>secret', '~*', '+@all', '-info']]);
$renamed = RedisServer::start(['rename-command' => ['INFO', '']]);
$cache = RedisServer::start(['maxmemory-policy' => 'allkeys-lru']);
$quorum = Quorum::start(3);
// A new proxy flushes the server's scripts to learn their names, so no job may be running yet.
[$silent, $odd] = [FaultProxy::before($server), FaultProxy::before($server)];
$nodes = array_map(FaultProxy::before(...), $quorum->nodes);
$silent->onCommand('script', 'swallow', times: 0, contains: 'stats');
$odd->onCommand('script', 'answer', contains: 'stats', bytes: "*1\r\n$7\r\n# Stats\r\n");
array_map(fn (FaultProxy $node) => $node->onCommand('script', 'swallow', times: 0, contains: 'stats'), $nodes);

$cases = [
	'refused' => [$server, $server->dsn('blind:secret')],
	'renamed' => [$renamed, $renamed->dsn()],
	'unanswered' => [$server, $silent->dsn()],
	'without the counter' => [$server, $odd->dsn()],
];
$tools = [];
foreach ($cases as $name => [$redis, $dsn]) {
	$tools[$name] = start_job($dsn, $name);
	forget_lock($redis, $name);
}

$onQuorum = start_job(implode(',', array_map(fn (FaultProxy $node) => $node->dsn(), $nodes)), 'quorum', ttl: 12);
$quorum->waitHeld(3, 'quorum');
$onQuorum->signal('STOP');
array_map(fn (RedisServer $node) => forget_lock($node, 'quorum'), $quorum->nodes);
$onQuorum->signal('CONT');

$evicted = start_job($cache->dsn(), 'evicted');
$cache->connect()->must('CONFIG', 'SET', 'maxmemory', '1');
$needless = start_job($server->dsn('blind:secret'), 'needless');
$server->connect()->must('DEL', lock_key('needless'));

foreach ($tools as $name => $tool) {
	is_terminated($tool, "INFO is $name", 'did not tell whether Redis has evicted keys');
}
is_terminated($evicted, 'INFO shows evictions', 'Redis has evicted keys, so');
is_terminated($onQuorum, 'no node of a quorum answers', 'did not answer in time');
$asked = fn (FaultProxy $proxy) =>
	count(array_filter($proxy->log(), fn ($entry) => str_contains($entry['words'][1] ?? '', 'stats')));
same([1, 2], [$asked($silent), array_sum(array_map($asked, $nodes))], 'run stops once no majority can answer');
$needless->until('so it was acquired again', 2);
$needless->type("3\n");
same(3, $needless->end()['status'], 'while Redis has the fencing token, INFO is not needed');
done();
--EXPECT--
15 checks passed
