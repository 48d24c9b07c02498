--TEST--
TLS to all nodes of a cluster, and to sentinels and their master
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../tool/skipif_missing.inc'; require __DIR__ . '/skipif.inc'; ?>
--INI--
redislock.connect_timeout=10
redislock.timeout=10
--FILE--
<?php
require __DIR__ . '/tls.inc';
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/sentinel.inc';
require __DIR__ . '/../include/uses.inc';
require __DIR__ . '/../tool/tool.inc';

$ca = new Authority();
$options = tls_options($ca->issue('IP:127.0.0.1'), $ca) + ['tls-replication' => 'yes'];
$secure = fn (string $dsn) => str_replace('redis://', 'rediss://', $dsn) . '&cafile=' . rawurlencode($ca->file);

$cluster = new Cluster(options: $options + ['tls-cluster' => 'yes']);
foreach ($cluster->masters() as $master) {
	check_uses($secure($cluster->seededDsn()), $cluster->nameOn($master), $cluster->connect(...));
}
$cluster->moveSlot(lock_key('job'));
check(acquire_briefly((new RedisLock\Client($secure($cluster->seededDsn()), prefix()))->lock('job')) > 0, 'a slot has moved');

// The DSN has a name, and the cluster announces addresses.
$certify = function (RedisServer $node, Certificate $certificate): void {
	replace_certificate($node->connect(), $certificate);
	$node->connect()->must('CLIENT', 'KILL', 'TYPE', 'normal');
};
$certify($cluster->nodes[0], $ca->issue('DNS:localhost'));
$byName = tls_dsn($cluster->nodes[0], ['cafile' => $ca->file], host: 'localhost');
$take = fn (string $dsn, int $node) => acquire_briefly((new RedisLock\Client($dsn, prefix()))->lock($cluster->nameOn($cluster->nodes[$node], 1)));
check($take("$byName&timeout=30", 1) > 0, 'a certificate for the announced address');
check($take("$byName&timeout=30", 0) > 0, 'a certificate for the name in the DSN');
same(0, tool(['ls', "--servers=$byName&timeout=30"])['status'], 'the tool accepts both too');
throws(RedisLock\FailureException::class, fn () => $take("$byName&peer_name=localhost", 1), 'peer_name allows no other');
$certify($cluster->nodes[2], $ca->issue('IP:127.0.0.2'));
throws(RedisLock\FailureException::class, fn () => $take($byName, 2), 'a certificate for another address');
check($take("$byName&timeout=30&verify_peer_name=0", 2) > 0, 'unless no name is checked');
unset($cluster, $take);

$watched = new Watched($options, tls_options($ca->issue('DNS:localhost,IP:127.0.0.1'), $ca) + $options);
check_uses($secure($watched->dsn()), 'job', fn () => $watched->master()->connect());
$byName = tls_dsn($watched->sentinels[0], ['cafile' => $ca->file, 'sentinel' => Watched::NAME], host: 'localhost');
same(0, tool(['ls', "--servers=$byName&timeout=30&"])['status'], 'the tool reaches a master that is announced by address');
$watched->failOver();
$watched->settle();
check(acquire_briefly((new RedisLock\Client($secure($watched->dsn()), prefix()))->lock('job')) > 0, 'the master was replaced');
$certify($watched->master(), $ca->issue('DNS:elsewhere.example'));
$take = fn (string $dsn) => acquire_briefly((new RedisLock\Client($dsn, prefix()))->lock('another'));
check($take($secure($watched->dsn()) . '&verify_peer_name=0') > 0, 'the new master has a certificate of its own');
throws(RedisLock\FailureException::class, fn () => $take($secure($watched->dsn())), 'which fails the check', 'peer_name');
done();
?>
--EXPECT--
83 checks passed
