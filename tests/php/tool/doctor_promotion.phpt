--TEST--
redislock doctor --strict passes behind Sentinel with one healthy replica, and fails if none can be promoted
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php

require __DIR__ . '/tool.inc';
require __DIR__ . '/../include/sentinel.inc';

// These are the settings of the production checklist, which also has masterauth.
$checklist = ['maxmemory-policy' => 'noeviction', 'appendonly' => 'yes', 'requirepass' => 's3cret'];
$start = function (array $more) use ($checklist): RedisServer {
	$server = RedisServer::start($more + $checklist + ['repl-diskless-sync-delay' => '0'], tcp: true);
	$server->password = 's3cret';
	return $server;
};
$master = $start(['masterauth' => 's3cret']);
$replica = $start(['replicaof' => ['127.0.0.1', "$master->port"]]);
$sentinels = Watched::startSentinels();
$tell = fn (...$words) => array_map(fn (RedisServer $one) => $one->connect()->must('SENTINEL', ...$words), $sentinels);
$everyoneSays = fn (string $subject, Closure $isTrue) => wait_until(
	fn () => count(array_filter($tell($subject, 'locks'), fn (array $reply) => $isTrue(json_encode($reply)))) === 3,
	"SENTINEL $subject",
	90.0,
);
if (!redis_is_before('7.0')) {
	$tell('DEBUG', 'publish-period', 200, 'info-period', 100, 'ping-period', 200);
}
$tell('MONITOR', 'locks', '127.0.0.1', $master->port, 2);
$tell('SET', 'locks', 'auth-pass', 's3cret', 'down-after-milliseconds', 5000);
$everyoneSays('MASTER', fn (string $reply) => str_contains($reply, '"num-other-sentinels","2"'));
$seeds = "seed=127.0.0.1:{$sentinels[1]->port}&seed=127.0.0.1:{$sentinels[2]->port}";
$environment = ['REDISLOCK_SERVERS' => $sentinels[0]->tcpDsn(':s3cret', "/0?sentinel=locks&$seeds")];
$strict = fn () => doctor(['--strict'], $environment);

found($said = $strict(), 'replicas-missing', 'warning', 'a replica without the password', 'masterauth');
same(1, $said['status'], '--strict fails');

$redis = $replica->connect();
$redis->must('CONFIG', 'SET', 'masterauth', 's3cret');
$isOnline = fn () => preg_grep('/state=online/', $master->connect()->info('replication')) !== []
	&& $redis->info('replication')['master_link_status'] === 'up';
wait_until($isOnline, 'the replica is online');
same([0, []], [($said = $strict())['status'], $said['all']], 'one healthy replica');

$variables = ['REDISLOCK_FINDINGS' => '[]'] + $environment;
$ran = tool(['doctor'], $variables, settings: ['redislock.servers' => 'redis://shared.invalid'], folder: __DIR__);
check(str_contains($ran['out'], 'warning  ini-differs'), "a framework's master on this machine", ran: $ran);

$redis->must('CONFIG', 'SET', 'replica-priority', '0');
found($strict(), 'replicas-missing', 'warning', 'a replica that may not be promoted', 'replica-priority 0');
$redis->must('CONFIG', 'SET', 'replica-priority', '100');

// Lock the sentinels out, with a user that only the master has. Their quorum of 4 prevents a failover.
$everyoneSays('REPLICAS', fn (string $reply) => str_contains($reply, "$replica->port"));
$master->connect()->must('ACL', 'SETUSER', 'watch', 'on', '>s3cret', '+@all', ...redis_is_before('6.2') ? [] : ['&*']);
$tell('SET', 'locks', 'auth-user', 'watch', 'down-after-milliseconds', 1500, 'quorum', 4);
$redis->must('CLIENT', 'KILL', 'TYPE', 'normal');
$everyoneSays('REPLICAS', fn (string $reply) => str_contains($reply, 's_down'));
found($strict(), 'replicas-missing', 'warning', 'a replica that refuses the sentinels', 'for down', 'auth-pass');
$master->connect()->must('ACL', 'DELUSER', 'watch');
$everyoneSays('MASTER', fn (string $reply) => str_contains($reply, 's_down'));
found($strict(), 'sentinel-fails', 'warning', 'a master that refuses the sentinels', 'for down', 'auth-pass');
done();
--EXPECTF--
%d checks passed
