--TEST--
Managed services: locks on servers that refuse exactly what the documentation of each service says, and what doctor says there
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';
require __DIR__ . '/../include/cluster.inc';

// The table of docs/operations/redis-setup.md. Every service refuses these.
$all = 'bgrewriteaof bgsave debug migrate replicaof save shutdown';
$slots = 'cluster|addslots cluster|delslots cluster|setslot';
$elastiCache = "$slots acl|deluser acl|load acl|save acl|setuser cluster|addslotsrange cluster|bumpepoch cluster|delslotsrange cluster|failover"
	. ' cluster|flushslots cluster|forget cluster|links cluster|meet config psync slaveof sync';
$memorystore = "$slots acl client|no-evict client|pause client|unblock client|unpause cluster|addslotsrange cluster|bumpepoch cluster|delslotsrange"
	. ' cluster|failover cluster|flushslots cluster|forget cluster|meet cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch'
	. ' config failover lastsave module move pfdebug pfselftest psync replconf restore-asking slaveof swapdb sync xsetid';
$scripts = 'eval eval_ro evalsha evalsha_ro fcall fcall_ro function script';
$services = [
	'AWS ElastiCache' => ['cluster', $elastiCache],
	'AWS ElastiCache, cluster mode off' => ['server', $elastiCache],
	'AWS ElastiCache Serverless' => ['cluster', "$elastiCache acl|log client|caching client|getredir client|id client|info client|kill client|list client|no-evict"
		. ' client|pause client|tracking client|trackinginfo client|unblock client|unpause cluster|count-failure-reports fcall fcall_ro function keys lastsave'
		. ' latency memory monitor move object pfdebug pfselftest psubscribe pubsub|numpat punsubscribe script|kill slowlog swapdb wait'],
	'AWS MemoryDB' => ['cluster', "$slots acl|deluser acl|load acl|save acl|setuser config module psync slaveof sync"],
	'Google Memorystore for Valkey and for Redis Cluster' => ['cluster', $memorystore],
	'Google Memorystore for Redis' => ['server', 'acl client cluster command config lastsave monitor object'],
	'Azure Cache for Redis' => ['server', "$slots config psync replconf slaveof sync"],
	'Redis Cloud, Azure Managed Redis' => ['server', 'acl|deluser acl|genpass acl|load acl|log acl|save acl|setuser asking client|getredir client|no-evict'
		. ' client|pause cluster config|resetstat failover lastsave latency memory module move psync replconf restore-asking role script|debug select slaveof'
		. ' swapdb sync wait'],
	'Aiven for Valkey' => ['server', 'acl cluster command config failover lastsave monitor slaveof'],
	'Oracle OCI Cache' => ['server', 'acl cluster config|set module psync sync'],
	'Oracle OCI Cache, sharded' => ['cluster', "acl cluster config|set module psync sync $scripts"],
];
$cluster = new Cluster(options: ['appendonly' => 'yes', 'cluster-require-full-coverage' => 'no']);
$server = RedisServer::start(['appendonly' => 'yes'], tcp: true);
/** Redis 6 rejects rules for commands that it lacks, and cannot deny a subcommand: it has to allow all the others. */
$rulesOfRedis6 = function (array $refused) use ($cluster): array {
	$redis = $cluster->nodes[0]->connect();
	$rules = [];
	foreach (array_intersect(array_column($redis->must('COMMAND'), 0), preg_replace('/\|.*/', '', $refused)) as $command) {
		$rules[] = "-$command";
		$help = in_array($command, $refused, true) ? [] : preg_filter('/^([A-Z-]+)\b.*/s', "$command|\$1", $redis->must($command, 'HELP'));
		array_push($rules, ...preg_filter('/^/', '+', array_diff(array_map(strtolower(...), $help), $refused)));
	}
	return $rules;
};
foreach ($services as $service => [$where, $refused]) {
	$commands = explode(' ', "$all $refused");
	$rules = redis_is_before('7.0') ? $rulesOfRedis6($commands) : ['&*', ...array_map(fn (string $command) => "-$command", $commands)];
	foreach ($where === 'cluster' ? $cluster->nodes : [$server] as $node) {
		$node->connect()->must('ACL', 'SETUSER', 'customer', 'reset', 'on', '>s3cret', '~*', '+@all', ...$rules);
	}
	$environment = ['REDISLOCK_SERVERS' => 'redis://customer:s3cret@127.0.0.1:' . ($where === 'cluster' ? $cluster->nodes[0] : $server)->port];
	$said = doctor([], $environment);
	$problems = array_values(array_unique(array_column(array_filter($said['all'], fn (array $finding) => $finding['severity'] !== 'unknown'), 'id')));
	// It takes a lock, hands it over, and lets processes wait for it.
	$bench = tool(['bench', '--json', '-t', '0.1', '-w', '3'], $environment);
	if (str_contains($refused, $scripts)) {
		same(['scripts-forbidden', 'missing-command', 'lock-fails'], $problems, "$service: no locks");
		same(77, $bench['status'], "$service: no locks for bench");
		continue;
	}
	same([], $problems, "$service: doctor");
	check(json_decode($bench['out'], true)['queue']['fences_in_order'] ?? false, "$service: locks", bench: $bench);
	if (str_contains("$refused ", ' wait ')) {
		$waits = ['REDISLOCK_SERVERS' => "$environment[REDISLOCK_SERVERS]?replicas=1"];
		found(doctor([], $waits), 'missing-command', 'problem', "$service: it cannot wait for replicas", 'WAIT');
		same([77, 0], [tool(['run', 'job', 'true'], $waits)['status'], tool(['run', 'job', 'true'], $environment)['status']], "$service: replicas=1 gives no lock, and leaves none");
	}
}
done();
--EXPECT--
30 checks passed
