--TEST--
A cluster may name its nodes by address, by host name, or not at all
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/process.inc';

$cluster = new Cluster();
$names = array_map($cluster->nameOn(...), $cluster->masters());
$set = fn (string $option, string $value) => array_map(fn (RedisServer $node) => $node->connect()->must('CONFIG', 'SET', $option, $value), $cluster->nodes);
$says = fn (): string => $cluster->nodes[0]->connect()->command('GET', lock_key($names[1]))->message;
$take = <<<'PHP'
	$client = new RedisLock\Client($argument[0], prefix());
	tell(array_map(fn (string $name) => $client->lock($name)->synchronized(fn (int $fence) => $fence > 0), $argument[1]));
	PHP;
$port = $cluster->nodes[1]->port;
$types = ['ip' => "127.0.0.1:$port", 'unknown-endpoint' => ":$port", 'hostname' => "?:$port", 'hostname ' => "localhost:$port"];
if (redis_is_before('7.0')) {
	// It can only announce a host name in place of its address.
	$types = ['' => "127.0.0.1:$port", 'localhost' => "localhost:$port"];
}
$taken = [];
foreach ($types as $type => $address) {
	$set(redis_is_before('7.0') ? 'cluster-announce-ip' : 'cluster-preferred-endpoint-type', trim($type));
	$type === 'hostname ' && $set('cluster-announce-hostname', 'localhost');
	wait_until(fn () => str_ends_with($says(), " $address"), "MOVED names $address");
	// Each in a new process, which knows one node.
	$taken[$address] = (new Worker($take, [$cluster->dsn(), $names]))->hear();
}
same(array_fill_keys($types, [true, true, true]), $taken, 'each kind of redirection is followed');
done();
?>
--EXPECT--
1 checks passed
