--TEST--
redislock doctor: each setting that it prints is pasted into a server in use, which then still takes locks and jobs
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$pasted = '';
/**
 * Pastes every command of every finding into all servers, while a lock is held. The first server is the master.
 *
 * @param list<RedisServer> $servers
 * @param list<string> $left the findings that print no command, and therefore stay
 * @param Closure|null $then what happens to such servers sooner or later
 */
$follow = function (
	string $what,
	array $servers,
	array $cured,
	array $left = [],
	?Closure $then = null,
) use (&$pasted): void {
	$environment = ['REDISLOCK_SERVERS' => $servers[0]->tcpDsn(), 'REDISLOCK_PREFIX' => 'test:'];
	$client = new RedisLock\Client($servers[0]->tcpDsn(), 'test:', timeout: 30.0);
	$held = $client->lock('held', 600.0);
	$held->acquire();
	$said = doctor([], $environment);
	same([], array_diff($cured, array_keys($said['ids'])), "$what: doctor finds it");
	foreach ($said['all'] as $finding) {
		$pasted .= "$finding[remedy]\n";
		array_map(fn (RedisServer $server) => paste(['ids' => [$what => $finding]], $what, $server), $servers);
	}
	same($left, array_keys(doctor([], $environment)['ids']), "$what: the findings afterwards");
	check($held->renew() && $held->release(), "$what: the lock is still held");
	$then?->__invoke();
	same(1, $servers[0]->connect()->command('LPUSH', uniqid('queue:'), 'job'), "$what: a job is queued");
	check(acquire_briefly($client->lock('next', 600.0)) !== null, "$what: a lock is acquired");
};
$defaults = ['appendonly' => 'yes', 'repl-diskless-sync-delay' => '0'];
$start = fn (array $options = []) => RedisServer::start($options + $defaults, tcp: true);
$replicate = function (RedisServer $master) use ($start): RedisServer {
	$replica = $start(['replicaof' => ['127.0.0.1', "$master->port"]]);
	$online = "/port=$replica->port,state=online/";
	wait_until(fn () => preg_grep($online, $master->connect()->info('replication')) !== [], 'the replica is online');
	return $replica;
};

$follow('no persistence', [$start(['appendonly' => 'no'])], ['no-persistence']);
$follow('appendfsync', [$start(['appendfsync' => 'no'])], ['appendfsync']);
$follow('no memory limit', [$start(['maxmemory-policy' => 'allkeys-lru'])], ['eviction']);

// With this policy, the cache's entries are evicted before the locks.
$limited = $start(['maxmemory' => '8mb', 'maxmemory-policy' => 'volatile-ttl']);
$redis = $limited->connect();
$store = fn () => $redis->command('SET', uniqid('page:'), str_repeat('x', 4000), 'EX', 300);
$cache = fn () => array_map($store, range(1, 2500));
$follow('a cache that is still growing', [$limited], [], ['eviction'], $cache);
$follow('a cache that is full', [$limited], [], ['eviction'], $cache);

$node = $start(['cluster-enabled' => 'yes']);
$node->connect()->must('CLUSTER', 'ADDSLOTS', ...range(0, 16383));
wait_until(fn () => str_contains($node->connect()->must('CLUSTER', 'INFO'), 'cluster_state:ok'), 'the cluster is up');
$follow('a cluster', [$node], ['full-coverage']);

$master = $start();
$lose = function (RedisServer $replica, int $others) use ($master): void {
	$replica->kill();
	wait_until(fn () => $master->connect()->info('replication')['connected_slaves'] === "$others", 'it is gone');
};
if (!scripts_ignore_min_replicas()) {
	$first = $replicate($master);
	$follow('one replica', [$master, $first], [], [], fn () => $lose($first, 0));
	$replicas = [$replicate($master), $replicate($master)];
	$follow('two replicas', [$master, ...$replicas], ['min-replicas'], [], fn () => $lose($replicas[0], 1));

	$second = $start(['cluster-enabled' => 'yes']);
	$second->connect()->must('CLUSTER', 'MEET', '127.0.0.1', $node->port, $node->busPort);
	$id = $node->connect()->must('CLUSTER', 'MYID');
	$replicates = fn () => $second->connect()->command('CLUSTER', 'REPLICATE', $id) === 'OK';
	wait_until($replicates, 'the replica knows its master');
	// A node only names a replica that has received something.
	$named = fn () => $node->connect()->must('SET', 'a', 1) && count($node->connect()->must('CLUSTER', 'SLOTS')[0]) > 3;
	wait_until($named, 'the replica is named');
	$follow('a cluster with a replica', [$node, $second], ['failover-slow']);

	// A new setting in a remedy needs a scene above.
	$source = implode(array_map(file_get_contents(...), glob(tool_classes() . '/Doctor/*.php')));
	preg_match_all("/Finding::configure\\(\\s*'?([\\w-]*)/", $source, $settings);
	$untried = array_filter($settings[1], fn (string $name) => !str_contains($pasted, "\nCONFIG SET $name "));
	same([], $untried, 'all were tried');
}
done();
--EXPECTF--
%d checks passed
