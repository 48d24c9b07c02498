--TEST--
Quorum: a job that reuses a token neither counts nor frees the grants of another job with that token
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/quorum.inc';

$quorum = Quorum::start(3);
$client = $quorum->client(timeout: 20.0);
$quorum->warmUp($client);

function job(string $name): RedisLock
{
	global $client;
	$lock = $client->lock($name, 100.0, autoRelease: false, label: 'import');
	$lock->acquire(token: 'worker') ?? throw new RuntimeException("$name is held");
	return $lock;
}

function forget(string $name, int ...$nodes): void
{
	global $quorum;
	$quorum->each($nodes, fn (RespConnection $node) => $node->must('DEL', $quorum->prefix . $name));
}

// The release of the first job has yet to reach node 0.
$first = job('renewed');
$quorum->waitHeld(3, 'renewed');
forget('renewed', 1, 2);
$second = job('renewed');
forget('renewed', 2);
same(false, $second->renew(), 'the grant of the first job makes no majority for the second');

// A node that missed the first job can grant its very fence to the second. Here all of them do.
foreach ([0.0, 50.0] as $minHold) {
	$name = "released $minHold";
	$ahead = (time() + 30) * 1_000_000;
	$quorum->each(null, fn ($node) => $node->must('SET', side_key($quorum->prefix . $name, 'fence'), (string) $ahead));
	$first = job($name);
	$quorum->waitHeld(3, $name);
	forget($name, 0, 1, 2);
	$quorum->each(null, fn ($node) => $node->must('SET', side_key($quorum->prefix . $name, 'fence'), (string) $ahead));
	$second = job($name);
	$quorum->waitHeld(3, $name);
	same($first->fence(), $second->fence(), "$name: the fence does not tell the jobs apart");
	same(false, $first->release(minHold: $minHold), "$name: the first job has nothing to release");
	same(3, $quorum->held($name, token: 'worker'), "$name: the second job keeps every node");
	same(true, $second->release(), "$name: and releases them");
	$quorum->waitHeld(0, $name);
}

$first = job('attached');
$quorum->waitHeld(3, 'attached');
$heir = $client->lock('attached', 100.0);
check($heir->attach('worker') > $first->fence(), 'attach() takes the lock over');
same([true, true], [$first->renew(), $heir->renew()], 'both renew it');
same([false, true], [$first->release(), $heir->release()], 'only the heir releases it');
$quorum->waitHeld(0, 'attached');
done();
--EXPECT--
12 checks passed
