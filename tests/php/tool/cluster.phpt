--TEST--
redislock on a cluster: every command sees the locks of all masters, also while a slot moves and after a failover
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';
require __DIR__ . '/../include/cluster.inc';

$cluster = new Cluster(replicas: 1);
$environment = ['REDISLOCK_SERVERS' => $cluster->dsn()];
$client = $cluster->client();
$held = $fences = [];
foreach (range(1, 12) as $i) {
	$held[$i] = $client->lock("job$i", 600.0);
	$fences["job$i"] = $held[$i]->acquire();
}
same(3, count(array_unique(array_map(fn (string $name) => $cluster->owner(lock_key($name))->port, array_keys($fences)))), 'the locks are on three masters');
$listed = function (array $environment): array {
	$locks = array_column(tool_json(['ls', 'job*', '--held'], $environment), 'fence', 'name');
	ksort($locks);
	return $locks;
};
ksort($fences);
same($fences, $listed($environment), 'ls');
same($fences, $listed(['REDISLOCK_SERVERS' => $cluster->dsn(4)]), 'ls by way of a replica');
same($fences, $listed(['REDISLOCK_SERVERS' => 'redis://127.0.0.1:' . free_port() . '?seed=' . substr($cluster->dsn(1), strlen('redis://'))]), 'ls by way of a seed');

// How the nodes name each other.
foreach (['unknown-endpoint', 'hostname', 'ip'] as $type) {
	// Redis 6 can only announce a host name in place of its address.
	$setting = redis_is_before('7.0') ? ['cluster-announce-ip', ['hostname' => 'localhost', 'ip' => '127.0.0.1'][$type] ?? ''] : ['cluster-preferred-endpoint-type', $type];
	array_map(fn (RedisServer $node) => $node->connect()->must('CONFIG', 'SET', ...$setting), $cluster->nodes);
	same($fences, $listed($environment), "cluster-preferred-endpoint-type $type");
}

$top = tool_json(['top', '--count', '1', '-i', '0.2'], $environment)[0];
same([3, ['master'], 12], [count($top['servers']), array_values(array_unique(array_column($top['servers'], 'role'))), count($top['locks'])], 'top');
same([true, $fences['job5']], [($seen = tool_json(['inspect', 'job5'], $environment)[0])['held'], $seen['fence']], 'inspect');
same(0, tool(['run', 'other', 'sh', '-c', 'test -n "$REDISLOCK_FENCE"'], $environment)['status'], 'run');
same(1, tool(['run', 'job6', 'true'], $environment)['status'], 'run under a lock that is held');
same(0, tool(['release', 'job6', '--force', '--yes'], $environment)['status'], 'release --force');
same(false, $held[6]->renew(), 'its holder has lost it');
unset($fences['job6']);
$bench = json_decode(tool(['bench', '-t', '0.2', '-w', '3', '--json'], $environment)['out'], true);
check($bench['queue']['fences_in_order'] && $bench['queue']['count'] > 0, 'bench', bench: $bench);

// A slot that is open, with the lock on one side and its fence on the other.
$key = lock_key('job7');
[$slot, $source] = [$cluster->slot($key), $cluster->owner($key)];
$target = array_values(array_filter($cluster->masters(), fn (RedisServer $node) => $node !== $source))[0];
$target->connect()->must('CLUSTER', 'SETSLOT', $slot, 'IMPORTING', $source->connect()->must('CLUSTER', 'MYID'));
$source->connect()->must('CLUSTER', 'SETSLOT', $slot, 'MIGRATING', $target->connect()->must('CLUSTER', 'MYID'));
$watch = new Tool(['watch', 'job7', '--json'], $environment);
same('held', json_decode($watch->line(), true)['event'], 'watch');
same($fences, $listed($environment), 'ls while a slot is open');
$source->connect()->must('MIGRATE', '127.0.0.1', $target->port, $key, 0, 5000);
same($fences, $listed($environment), 'ls while the keys of a lock are on two masters');
$source->connect()->must('MIGRATE', '127.0.0.1', $target->port, fence_key('job7'), 0, 5000);
foreach ([$target, $source] as $node) {
	$node->connect()->must('CLUSTER', 'SETSLOT', $slot, 'NODE', $target->connect()->must('CLUSTER', 'MYID'));
}
$held[7]->release();
same(['free', 'free'], [($event = json_decode($watch->line(), true))['event'], $event['text']], 'watch has followed the lock, and saw nothing else');

// Who may not look at the keys is told the same as on a single server.
foreach ($cluster->nodes as $node) {
	$node->connect()->must('ACL', 'SETUSER', 'app', 'on', '>s3cret', '~*', '+@all', '-scan');
}
$ran = tool(['ls'], ['REDISLOCK_SERVERS' => strtr($cluster->dsn(), ['://' => '://app:s3cret@'])]);
same([77, 1, 1], [$ran['status'], substr_count($ran['err'], 'redislock: NOPERM'), substr_count($ran['err'], 'REDISLOCK_ADMIN_SERVERS')], "ls without +scan: $ran[err]");

// The master of a lock fails.
$key = lock_key('job8');
$there = array_filter($fences, fn (string $name) => $name !== 'job7' && $cluster->owner(lock_key($name)) !== $cluster->owner($key), ARRAY_FILTER_USE_KEY);
$watch = new Tool(['watch', 'job8', '--json'], $environment);
$watch->line();
$master = $cluster->owner($key);
// Nobody takes over before ls has looked, and the others go on.
$configure = fn (string $setting, string $value) => array_map(fn (RedisServer $node) => $node->isAwake() && $node->connect()->must('CONFIG', 'SET', $setting, $value), $cluster->nodes);
$configure('cluster-require-full-coverage', 'no');
$configure('cluster-replica-no-failover', 'yes');
$master->kill();
same('no-answer', json_decode($watch->line(), true)['event'], 'watch: the master is gone');
$other = array_values(array_filter($cluster->masters(), fn (RedisServer $node) => $node !== $master))[0];
wait_until(fn () => !str_contains($other->connect()->must('CLUSTER', 'INFO'), 'cluster_slots_fail:0'), 'the others know that it has failed');
$rest = ['REDISLOCK_SERVERS' => $cluster->seededDsn()];
$lines = tool_json(['ls', 'job*', '--held'], $rest, 69);
$error = array_pop($lines);
$seen = array_column($lines, 'fence', 'name');
ksort($seen);
same([69, $there], [$error['status'] ?? null, $seen], 'ls while a master is gone: the other locks, and that some are missing');
$configure('cluster-replica-no-failover', 'no');
$cluster->waitReplaced($master, $key);
same('answers', json_decode($watch->line(), true)['event'], 'watch: the replica has taken over');
unset($fences['job7']);
same($fences, $listed(['REDISLOCK_SERVERS' => $cluster->dsn($master === $cluster->nodes[0] ? 1 : 0)]), 'ls after a failover');
done();
--EXPECT--
35 checks passed
