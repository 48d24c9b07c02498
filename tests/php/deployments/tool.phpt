--TEST--
redislock works wherever a lock works: server, Sentinel, cluster, replicas and quorum, with and without TLS
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../tool/skipif.inc';
require __DIR__ . '/../tls/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php
require __DIR__ . '/../tool/tool.inc';
require __DIR__ . '/../tls/tls.inc';
require __DIR__ . '/../include/cluster.inc';

function check_commands(string $what, string $dsn, int $masters): void
{
	$environment = ['REDISLOCK_SERVERS' => $dsn];
	$client = new RedisLock\Client($dsn, prefix());
	// One on each master of a cluster.
	foreach (['{a}', '{b}', '{c}'] as $name) {
		$locks[$name] = $client->lock($name, 55.0, renewFor: 600.0);
		$fences[$name] = $locks[$name]->acquire(30.0);
	}
	$json = fn (string ...$words) => tool_json($words, $environment);
	same($fences, array_column($json('ls', '{*'), 'fence', 'name'), "$what: ls");
	same($fences['{a}'], $json('inspect', '{a}')[0]['fence'], "$what: inspect");
	$roles = array_column($json('top', '--count', '1', '-i', '0.1')[0]['servers'], 'role');
	same(array_fill(0, $masters, 'master'), $roles, "$what: top");
	$watch = new Tool(['watch', '{c}', '--json'], $environment);
	same('held', json_decode($watch->line(), true)['event'], "$what: watch");
	$json('release', '{c}', '--force', '--yes');
	$ran = tool(['run', '--wait', '30', '--ttl', '55', '{c}', 'printenv', 'REDISLOCK_FENCE'], $environment);
	check((int) $ran['out'] > $fences['{c}'], "$what: run after release", ran: $ran);
	$unreached = '/unreachable|refused|not-checked|sentinel-fails|proxy|missing|lock-fails/';
	$said = doctor([], $environment);
	check(preg_grep($unreached, array_keys($said['ids'])) === [], "$what: doctor reaches every server", said: $said);
	$locks['{a}']->release();
	$locks['{b}']->release();
}

$ca = new Authority();
$certificates = array_map($ca->issue(...), ['name' => 'DNS:localhost', 'address' => 'IP:127.0.0.1']);
foreach (['redis', 'rediss'] as $scheme) {
	$options = fn (string $certified) => ['repl-diskless-sync-delay' => '0'] + ($scheme === 'redis' ? [] : [
		'tls-replication' => 'yes',
		'tls-cluster' => 'yes',
	] + tls_options($certificates[$certified], $ca));
	$dsn = fn (RedisServer $server) => "$scheme://localhost:$server->port?timeout=20&connect_timeout=20"
		. ($scheme === 'redis' ? '' : '&cafile=' . rawurlencode($ca->file));

	$server = RedisServer::start($options('name') + ['requirepass' => 'secret'], tcp: true);
	check_commands("$scheme server", strtr($dsn($server), ['://' => '://:secret@']) . '&db=2', 1);

	$nodes = array_map(fn () => RedisServer::start($options('name'), tcp: true), range(1, 3));
	$quorum = implode(',', array_map($dsn, $nodes));
	same(0, tool(['quorum-init', '--yes'], ['REDISLOCK_SERVERS' => $quorum])['status'], "$scheme quorum-init");
	check_commands("$scheme quorum", $quorum, 3);

	// The sentinel is certified by name, and the servers that it announces by address.
	$master = RedisServer::start($options('address'), tcp: true);
	$replica = RedisServer::start($options('address') + ['replicaof' => ['127.0.0.1', "$master->port"]], tcp: true);
	$sentinel = RedisServer::start($options('name'), tcp: true, sentinel: true);
	$sentinel->connect()->must('SENTINEL', 'MONITOR', 'main', '127.0.0.1', $master->port, 1);

	// These nodes announce addresses that are in no certificate.
	$cluster = new Cluster(1, $options('name') + ['cluster-node-timeout' => '4000']);
	foreach ($cluster->nodes as $node) {
		$node->connect()->must('CONFIG', 'SET', 'cluster-node-timeout', 600_000);
	}
	$cluster->settle();
	check_commands("$scheme cluster", $dsn($cluster->nodes[0]), 3);
	check_commands("$scheme replicas", $dsn($cluster->nodes[4]) . '&replicas=1', 3);

	wait_until(fn () => is_replicated($replica->connect()), 'the replica has caught up');
	check_commands("$scheme Sentinel", $dsn($sentinel) . '&sentinel=main', 1);
}

// Like a lock, the tool refuses a master that has only the sentinel's name in its certificate.
$sentinel->connect()->must('SENTINEL', 'MONITOR', 'other', '127.0.0.1', $nodes[0]->port, 1);
$wrong = $dsn($sentinel) . '&sentinel=other';
$ran = tool(['ls'], ['REDISLOCK_SERVERS' => $wrong]);
check($ran['status'] === 69 && str_contains($ran['err'], 'mismatch'), 'ls with a wrong certificate', ran: $ran);
done();
--EXPECT--
103 checks passed
