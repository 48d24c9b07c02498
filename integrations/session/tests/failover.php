<?php
/* After SENTINEL FAILOVER the old master accepts writes for some seconds, and then drops them. */
declare(strict_types=1);

require __DIR__ . '/site.inc';
require __DIR__ . '/../../../tests/php/include/sentinel.inc';

$watched = new Watched(downAfter: 60_000);
$old = $watched->master();
$redis = $old->connect();
$site = fn (string $query) => new Site(
	'plain',
	// The refused save waits this long for a replica.
	['redislock.servers' => $watched->dsn(query: $query), 'redislock.timeout' => '8'] + phpredis_on($old),
	// No renewal runs during the test, so a paused request learns nothing from the sentinels.
	['options' => '{"ttl": 3600, "wait": 0}'],
	workers: 1,
);
[$plain, $confirmed] = [$site(''), $site('replicas=1')];
$informedId = $plain->visit();
$client = new RedisLock\Client($watched->dsn(), timeout: 30.0);
wait_until(fn () => !$client->inspect(session_lock($informedId))['held'], 'it is released');
[$finishPlain] = $plain->pause($plainId = $plain->visit(), 'add,pause');
[$finishConfirmed] = $confirmed->pause($confirmedId = $confirmed->visit(), 'add,pause');
$watched->settle();

// The other sentinels undo a failover if its leader has not told them within four of their publish-periods.
foreach (redis_is_before('7.0') ? [] : array_slice($watched->sentinels, 1) as $sentinel) {
	$sentinel->connect()->must('SENTINEL', 'DEBUG', 'publish-period', 30_000);
}

// The sentinels cannot demote the old master, so those seconds last as long as the test needs them.
$redis->must('ACL', 'SETUSER', 'default', '-slaveof', '-replicaof');
$new = $watched->failOver();
wait_until(fn () => $redis->info('replication')['connected_slaves'] === '0', 'the replicas have left', 90.0);
foreach ($watched->sentinels as $sentinel) {
	$port = fn () => (int) $sentinel->connect()->must('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', Watched::NAME)[1];
	wait_until(fn () => $port() === $new->port, 'each sentinel names the new master', 90.0);
}
wait_until(fn () => preg_grep('/state=online/', $new->connect()->info('replication')) !== [], 'it has a replica', 90.0);
$stored = fn (RedisServer $server, string $id) => $server->connect()->must('GET', "PHPREDIS_SESSION:$id");
$both = fn (string $id) => [$stored($old, $id), $stored($new, $id)];

// The locks have moved to the new master, and the handler still writes to the old one.
$informed = $site('replicas=1');
$informed->query = ['options' => '{"ttl": 3600}'];
same('2', $informed->get($informedId, 'add')->body, 'replicas=1 does not guard the connection of the handler');
same(['n|i:2;', 'n|i:1;'], $both($informedId), 'so that save is lost');
$redis->must('CONFIG', 'SET', 'min-replicas-to-write', 1);
$informed->get($informedId, 'add');
contains('NOREPLICAS', $informed->errors(), 'with min-replicas-to-write it fails');
same(['n|i:2;', 'n|i:1;'], $both($informedId), 'and writes nothing');
$redis->must('CONFIG', 'SET', 'min-replicas-to-write', 0);

// Workers that have not heard of the failover.
array_map(fn (RedisServer $sentinel) => $sentinel->kill(), $watched->sentinels);
same('2', $finishPlain()->body, 'by default the save is confirmed');
same(['n|i:2;', 'n|i:1;'], $both($plainId), 'and lost');
contains('ConnectionException: The session was not saved', $finishConfirmed()->body, 'with replicas=1 it throws');
same(['n|i:1;', 'n|i:1;'], $both($confirmedId), 'and writes nothing');
finish();
