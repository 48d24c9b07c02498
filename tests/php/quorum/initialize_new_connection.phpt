--TEST--
Quorum: initializeQuorum() works if its second step needs a new connection
--EXTENSIONS--
redislock
--INI--
redislock.idle_timeout=0.01
--FILE--
<?php
require __DIR__ . '/quorum.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$quorum = Quorum::start(3, ready: false);
// While the first step waits for this node, the connections to the others become too old.
$slow = FaultProxy::before($quorum->nodes[0]);
$slow->onCommand('*', 'delay', ms: 500);
$dsns = [$slow->dsn(), ...array_slice($quorum->dsns(), 1)];
$client = new RedisLock\Client($dsns, $quorum->prefix, connectTimeout: 30.0, timeout: 30.0);
$client->initializeQuorum();

foreach ($quorum->all() as $i) {
	$node = $quorum->look($i);
	same($node->info('server')['run_id'] . ' 0', $node->must('GET', $quorum->nodeKey()), "node $i is in service");
}
check(acquire_briefly($client->lock('job')) !== null, 'the quorum grants a lock');
done();
--EXPECT--
4 checks passed
