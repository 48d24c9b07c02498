--TEST--
A DSN that leads to another kind of deployment says so; a user that one node does not know keeps nobody from the others
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/sentinel.inc';

$acquire = fn (string|array $dsn, float $wait = 0.0) => acquire_briefly((new RedisLock\Client($dsn, prefix()))->lock('job'), $wait);
$says = fn (string $part, string|array $dsn) => throws(RedisLock\FailureException::class, fn () => $acquire($dsn, 60.0), $part, $part);

$server = RedisServer::start(tcp: true);
$other = RedisServer::start(tcp: true);
$says('not part of a Redis Cluster, so remove the seed option', $server->tcpDsn(path: "/?seed=127.0.0.1:$other->port"));
same(0, $server->connect()->must('DBSIZE') + $other->connect()->must('DBSIZE'), 'nothing was run there');
$says('this server is not a Sentinel', $server->tcpDsn(path: '/?sentinel=locks'));

$watched = new Watched();
$says('?sentinel=NAME', $watched->sentinels[0]->tcpDsn());
$says('monitors no master named "other"', $watched->sentinels[0]->tcpDsn(path: '/?sentinel=other'));

$cluster = new Cluster(options: ['user' => ['app', 'on', '>s3cret', '~*', '+@all']]);
$says('&seed=host:port', array_map(fn (RedisServer $node) => $node->tcpDsn('app:s3cret'), $cluster->nodes));
$says('WRONGPASS', $cluster->nodes[0]->tcpDsn('app:wrong', "/?seed=127.0.0.1:{$cluster->nodes[1]->port}"));
// The first node that is asked has forgotten the user. The master of the lock has not.
$owner = $cluster->owner(lock_key('job'));
$others = array_values(array_filter($cluster->nodes, fn (RedisServer $node) => $node !== $owner));
$others[0]->connect()->must('ACL', 'DELUSER', 'app');
for ($i = 0; $i < 5; $i++) {
	$dsn = $others[0]->tcpDsn('app:s3cret', "/?seed=127.0.0.1:{$others[1]->port}&seed=127.0.0.1:$owner->port&connect_timeout=$i.5");
	check($acquire($dsn) > 0, 'the others know the user');
	$cluster->connect(lock_key('job'))->must('DEL', lock_key('job'));
}
done();
?>
--EXPECT--
12 checks passed
