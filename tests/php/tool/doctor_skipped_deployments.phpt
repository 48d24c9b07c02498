--TEST--
redislock doctor --verbose skips only the checks that do not apply to a deployment
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';
require_once __DIR__ . '/../include/cluster.inc';
require_once __DIR__ . '/../include/fault_proxy.inc';
require_once __DIR__ . '/../include/sentinel.inc';
require_once __DIR__ . '/../quorum/quorum.inc';

$server = RedisServer::start();
$skipped = function (string $dsn, string ...$options) use ($server): array {
	$ran = tool(['doctor', '-v', '--path', $server->dir, ...$options], ['REDISLOCK_SERVERS' => $dsn]);
	preg_match_all('/^skipped  ([^:]+): \S/m', $ran['out'], $found);
	return $found[1];
};

$expected = ['Sentinel', 'cluster slots', 'replication', 'quorum'];
same($expected, $skipped($server->dsn(), '--admin-servers', $server->dsn()), 'with --path and --admin-servers');

$proxy = FaultProxy::before($server);
$proxy->onCommand('INFO', 'cut', times: 0);
$expected = ['Redis version', 'cluster slots', 'eviction', 'persistence', 'replication', 'clocks', 'fencing tokens'];
same([], array_diff($expected, $skipped($proxy->dsn())), 'behind a proxy');

$quorum = Quorum::start(3, ready: false);
$expected = ['--admin-servers', 'Sentinel', 'cluster slots', 'persistence'];
same([...$expected, 'test lock'], $skipped(implode(',', $quorum->dsns())), 'a quorum that is not in service');
$quorum->client(timeout: 30.0)->initializeQuorum();
same($expected, $skipped(implode(',', $quorum->dsns())), 'a quorum');
unset($quorum);

// A check that has a finding is not listed at all, so these deployments give the checks nothing to find.
$cluster = new Cluster(options: ['cluster-require-full-coverage' => 'no']);
same(['--admin-servers', 'Sentinel', 'replication', 'quorum'], $skipped($cluster->dsn()), 'a cluster');
unset($cluster);
$watched = new Watched(['min-replicas-to-write' => '1', 'min-replicas-max-lag' => '10']);
same(['--admin-servers', 'cluster slots', 'quorum'], $skipped($watched->dsn(query: 'replicas=1')), 'Sentinel');
done();
--EXPECT--
6 checks passed
