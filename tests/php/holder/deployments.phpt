--TEST--
Minimum hold time, holder details and hostile texts on a cluster, behind Sentinel and on a quorum
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php
require __DIR__ . '/holder.inc';
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/hostile_texts.inc';
require __DIR__ . '/../include/sentinel.inc';
require __DIR__ . '/../quorum/quorum.inc';

$patient = ['timeout' => 20.0, 'connectTimeout' => 20.0];
$cluster = new Cluster(options: ['cluster-node-timeout' => '60000']);
check_provider($client = $cluster->client(...$patient));
check_hostile_texts($client, 'a cluster');

// The lock key has moved, and its other keys have not.
$lock = take($client, 'exclusive', 'moving', label: 'job');
$source = $cluster->owner(lock_key('moving'));
$target = $cluster->nodes[$source === $cluster->nodes[0] ? 1 : 0];
[$from, $to, $slot] = [$source->connect(), $target->connect(), $cluster->slot(lock_key('moving'))];
$to->must('CLUSTER', 'SETSLOT', $slot, 'IMPORTING', $from->must('CLUSTER', 'MYID'));
$from->must('CLUSTER', 'SETSLOT', $slot, 'MIGRATING', $to->must('CLUSTER', 'MYID'));
$from->must('MIGRATE', '127.0.0.1', $target->port, lock_key('moving'), 0, 20000);
same([true, true], [$lock->renew(), $lock->release(minHold: 300.0)], 'while a slot moves');
same(1, $to->must('CLUSTER', 'COUNTKEYSINSLOT', $slot), 'no key is created that would block the move');

$watched = new Watched(downAfter: 60_000);
check_provider($watched->client('replicas=1', ...$patient));
check_hostile_texts($watched->client('', ...$patient), 'Sentinel');

// With one node down, every call waits for both others.
$quorum = Quorum::start(3);
$quorum->kill(2);
check_provider($client = $quorum->client(...$patient), ['exclusive', 'set']);
check_hostile_texts($client, 'a quorum', ['exclusive', 'set']);
$quorum->look(0)->must('SET', fence_key('raised'), '8000000000000000');
$lock = take($client, 'exclusive', 'raised', label: 'job');
foreach ([0, 1] as $node) {
	$record = $quorum->look($node)->must('GET', side_key(lock_key('raised'), 'details'));
	check(str_starts_with($record, "{$lock->fence()} "), "node $node: the details follow a raised fence");
}
$quorum->look(1)->must('INCR', fence_key('raised'));
same(null, label($client, 'raised'), 'a node that missed a takeover does not name the holder');
done();
--EXPECT--
750 checks passed
