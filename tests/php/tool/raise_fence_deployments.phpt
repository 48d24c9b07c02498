--TEST--
redislock raise-fence on a cluster, behind Sentinel and on a quorum
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/sentinel.inc';
require __DIR__ . '/../quorum/quorum.inc';

$ahead = (time() + 30 * 86400) * 1_000_000;
$raise = fn (string $dsn, string $name, int $fence, string $wait = '60') =>
	tool(['raise-fence', $name, "$fence", '--wait', $wait], ['REDISLOCK_SERVERS' => $dsn]);
$isKept = fn (RespConnection $redis, string $name) => $redis->must('GET', fence_key($name)) >= $ahead
	&& $redis->must('PTTL', fence_key($name)) > 30 * 86_400_000;

$cluster = new Cluster();
foreach ($cluster->masters() as $i => $master) {
	$ran = $raise($cluster->dsn(), $name = $cluster->nameOn($master), $ahead);
	check($ran['status'] === 0 && $isKept($master->connect(), $name), "cluster: master $i", ran: $ran);
}
unset($cluster, $master);

$watched = new Watched(downAfter: 600_000);
$ran = $raise($watched->dsn(query: 'replicas=2'), 'job', $ahead);
$kept = array_map(fn (RedisServer $server) => $isKept($server->connect(), 'job'), $watched->servers);
same([0, [true, true, true]], [$ran['status'], $kept], "Sentinel: the master and its replicas. $ran[err]");
unset($watched);

$quorum = Quorum::start(3);
$dsn = implode(',', $quorum->dsns());
$ran = $raise($dsn, 'job', $ahead);
$kept = $quorum->each(null, fn (RespConnection $node) => $isKept($node, 'job'));
same([0, [true, true, true]], [$ran['status'], $kept], "quorum: every node, not only a majority. $ran[err]");

// Another client's attempt holds node 2, whose fence is not ours to change.
$quorum->look(2)->must('SET', lock_key('taken'), 'somebody');
$status = $raise($dsn, 'taken', $ahead)['status'];
same([0, null], [$status, $quorum->look(2)->must('GET', fence_key('taken'))], 'a minority');

$quorum->kill(0);
$ran = $raise($dsn, 'job', $ahead + 100);
$note = 'could not raise the fencing token on ' . $quorum->address(0);
check($ran['status'] === 0 && str_contains($ran['err'], $note), 'one down', ran: $ran);
$lock = $quorum->client(timeout: 30.0)->lock('job');
check($lock->acquire(60.0) > $ahead + 100, 'and the next fence is larger');
$lock->release();
$quorum->kill(1);
same(69, $raise($dsn, 'job', $ahead + 200, '0')['status'], 'no majority');
done();
--EXPECT--
9 checks passed
