--TEST--
A running worker finds a cluster whose nodes have new addresses, whatever became of the old ones
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/fault_proxy.inc';

// Proxies stand for the addresses: one for each node, and one for the name in the DSN.
$cluster = new Cluster(options: ['cluster-node-timeout' => '3000']);
$names = array_map($cluster->nameOn(...), $cluster->nodes);
$stranger = RedisServer::start();
$guarded = RedisServer::start(['requirepass' => 'other']);
// A node of Redis 6 announces a new port to the others, but lists its own old one. So the proxies serve the slot table.
$table = '';
$serveTable = function (FaultProxy $proxy) use (&$table): void {
	$proxy->clear();
	if (redis_is_before('7.0')) {
		$proxy->onReply('CLUSTER', 'replace', times: 0, bytes: $table, optional: true);
	}
};
$proxy = function (RedisServer $node) use ($stranger, $serveTable): FaultProxy {
	$proxy = FaultProxy::before($stranger, tcp: true);
	$proxy->leadTo($node);
	$serveTable($proxy);
	return $proxy;
};
$announce = function (array $addresses) use ($cluster, $serveTable, &$table, &$entry, &$late): array {
	foreach ($cluster->nodes as $i => $node) {
		$addresses[$i]->leadTo($node);
		$node->connect()->must('CONFIG', 'SET', 'cluster-announce-port', $addresses[$i]->port);
	}
	$table = "*3\r\n";
	foreach ($cluster->nodes as $i => $node) {
		$slots = function () use ($node): array {
			// Redis 6.0 lists them in any order.
			$ranges = $node->connect()->must('CLUSTER', 'SLOTS');
			usort($ranges, fn (array $one, array $other) => $one[0] <=> $other[0]);
			return $ranges;
		};
		$own = redis_is_before('7.0') ? [$i => $addresses[$i]->port] : [];
		$ports = fn () => array_replace(array_map(fn (array $range) => $range[2][1], $slots()), $own);
		wait_until(fn () => $ports() === array_column($addresses, 'port'), 'the node knows the new addresses');
		[$from, $to, [, , $id]] = $slots()[$i];
		$table .= "*3\r\n:$from\r\n:$to\r\n*3\r\n$9\r\n127.0.0.1\r\n:{$addresses[$i]->port}\r\n$40\r\n$id\r\n";
	}
	array_map($serveTable, array_filter([...$addresses, $entry, $late]));
	return $addresses;
};
$move = fn (): array => $announce(array_map($proxy, $cluster->nodes));
$locksEverywhere = function (RedisLock\Client $client, string $when) use ($cluster, $names): void {
	$holds = function (RedisServer $node, string $name) use ($client): int {
		$exists = fn () => $node->connect()->must('EXISTS', lock_key($name));
		return $client->lock($name, 600.0)->synchronized($exists);
	};
	same([1, 1, 1], array_map($holds, $cluster->nodes, $names), $when);
};
$addresses = $move();
$entry = $proxy($cluster->nodes[0]);
// Longer than the test may take: nothing here may wait for a timeout.
$dsn = "redis://127.0.0.1:$entry->port?timeout=3600&connect_timeout=3600";
$client = new RedisLock\Client($dsn, prefix());

$addresses[1]->onConnect('close', times: 0);
$late = $proxy($cluster->nodes[0]);
$first = fn () => (new RedisLock\Client($late->tcpDsn(), prefix(), timeout: 0.3))->lock($names[1])->acquire();
// A pause can use up the short timeout before the worker has heard of that master.
$untilMet = fn () => wait_until(function () use ($first, $addresses): bool {
	try {
		$first();
		return true;
	} catch (RedisLock\FailureException $failure) {
		return $addresses[1]->count('connection') > 0 ? throw $failure : false;
	}
}, 'the worker connects to its master');
throws(RedisLock\FailureException::class, $untilMet, 'the first master that a worker hears of is down');
$addresses = $move();
$locksEverywhere(new RedisLock\Client($late->tcpDsn(), prefix(), timeout: 30.0), 'that worker asks its DSN again');

$locksEverywhere($client, 'at first');
$addresses = $move();
$locksEverywhere($client, 'the old addresses refuse connections');

$addresses = $announce([$addresses[1], $addresses[2], $addresses[0]]);
$locksEverywhere($client, 'the nodes have swapped their names, and the old connections are still open');

$fates = [
	'drop all packets' => fn (FaultProxy $old) => $old->onCommand('*', 'swallow', times: 0),
	'lead to a server with another password' => fn (FaultProxy $old) => [$old->leadTo($guarded), $old->hangUp()],
	'lead to a server in no cluster' => fn (FaultProxy $old) => [$old->leadTo($stranger), $old->hangUp()],
];
foreach ($fates as $fate => $befall) {
	$old = $addresses;
	array_map(fn (FaultProxy $proxy) => $proxy->clear(), $old);
	array_map($befall, $old);
	$addresses = $move();
	// A worker relies on its slot table for a second.
	usleep(1_000_000);
	$locksEverywhere($client, "the old addresses $fate");
}

$locksEverywhere(new RedisLock\Client($late->tcpDsn(), prefix(), timeout: 30.0), 'after several moves');
$addresses[1]->clear();
$addresses[1]->leadTo($stranger);
$addresses[1]->hangUp();
usleep(1_000_000);
throws(RedisLock\FailureException::class, $first, 'a stranger grants nothing while the cluster names its address');
$addresses[1]->leadTo($cluster->nodes[1]);
$serveTable($addresses[1]);

$redis = $cluster->nodes[1]->connect();
$redis->must('SET', lock_key($names[1]), 'another');
$wait = 'tell(acquire_briefly((new RedisLock\Client($argument[0], prefix()))->lock($argument[1]), 600.0));';
$waiter = new Worker($wait, [$dsn, $names[1]]);
wait_until(fn () => $redis->info('clients')['blocked_clients'] === '1', 'the waiter is in the queue');
$old = $addresses;
array_map($fates['drop all packets'], $old);
$addresses = $move();
$redis->must('DEL', lock_key($names[1]));
check($waiter->hear() > 0, 'a waiter follows too');
wait_until_free($names[1], $redis);

$bySocket = new RedisLock\Client($cluster->nodes[0]->dsn(), prefix(), timeout: 30.0);
$locksEverywhere($bySocket, 'a socket file leads on to TCP');
done();
--EXPECT--
12 checks passed
