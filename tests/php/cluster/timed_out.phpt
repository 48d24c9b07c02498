--TEST--
Cluster: FailureException::$timedOut for a master that is silent or dead
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../errors/causes.inc';
require __DIR__ . '/../include/cluster.inc';

// The other nodes go on naming the master, and never answer CLUSTERDOWN.
$cluster = new Cluster(options: ['cluster-node-timeout' => '600000']);
$master = $cluster->nodes[1];
$name = $cluster->nameOn($master);
$client = $cluster->client(timeout: 0.1, connectTimeout: 0.1);

$master->signal('STOP');
foreach (first_calls($client, $name) as $what => $call) {
	failure(true, $call, "a stalled master: $what");
}
wait_until(function () use ($client, $name): bool {
	$failure = throws(RedisLock\FailureException::class, fn () => $client->inspect($name), 'a stalled master');
	same(true, $failure->timedOut, $failure->getMessage());
	return str_contains($failure->getMessage(), 'which did not answer a moment ago');
}, 'another node names the stalled master');

$master->kill();
wait_for_refusal(fn () => $client->lock($name)->acquire(), 'a dead master');
done();
--EXPECTF--
%d checks passed
