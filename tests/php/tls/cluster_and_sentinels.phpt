--TEST--
TLS to all nodes of a cluster, and to sentinels and their master
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--INI--
redislock.connect_timeout=10
redislock.timeout=10
--FILE--
<?php
require __DIR__ . '/tls.inc';
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/sentinel.inc';
require __DIR__ . '/../include/uses.inc';

$ca = new Authority();
$options = tls_options($ca->issue('IP:127.0.0.1'), $ca) + ['tls-replication' => 'yes'];
$secure = fn (string $dsn) => str_replace('redis://', 'rediss://', $dsn) . '&cafile=' . rawurlencode($ca->file);

$cluster = new Cluster(options: $options + ['tls-cluster' => 'yes']);
foreach ($cluster->masters() as $master) {
	check_uses($secure($cluster->seededDsn()), $cluster->nameOn($master), $cluster->connect(...));
}
$cluster->moveSlot(lock_key('job'));
check((new RedisLock\Client($secure($cluster->seededDsn()), prefix()))->lock('job')->acquire() > 0, 'a slot has moved');
unset($cluster);

$watched = new Watched($options, $options);
check_uses($secure($watched->dsn()), 'job', fn () => $watched->master()->connect());
$watched->failOver();
$watched->settle();
check((new RedisLock\Client($secure($watched->dsn()), prefix()))->lock('job')->acquire() > 0, 'the master was replaced');
done();
?>
--EXPECT--
74 checks passed
