--TEST--
Quorum: a renewal counts no node with a smaller fence, and one by token extends the acquisition's ID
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
$job = function (string $name) use ($client, $quorum): RedisLock {
	$lock = $client->lock($name, 30.0, autoRelease: false);
	$lock->acquire(token: 'worker') ?? throw new RuntimeException("$name is held");
	$quorum->waitHeld(3, $name);
	return $lock;
};

// Node 0 has the grant of an earlier job, whose release is in flight. A worker of 1.1 stores no ID with it.
foreach (['no ID' => false, 'own ID' => true] as $name => $keepsId) {
	$lock = $job($name);
	$key = $quorum->prefix . $name;
	$smaller = $lock->fence() - 1;
	$id = strtok($quorum->look(0)->must('GET', side_key($key, 'attach')), ' ');
	$quorum->look(0)->must('SET', side_key($key, 'fence'), $smaller);
	$quorum->look(0)->must('DEL', side_key($key, 'attach'));
	if ($keepsId) {
		$quorum->look(0)->must('SET', side_key($key, 'attach'), "$id $smaller");
	}
	$quorum->look(2)->must('DEL', $key);
	same(false, $lock->renew(), "$name: a node with a smaller fence makes no majority");
}

$lock = $job('by token');
same(true, $client->renew('by token', 'worker', 100.0), 'renewed by token');
$id = side_key($quorum->prefix . 'by token', 'attach');
$left = fn () => $quorum->each(null, fn (RespConnection $node) => $node->must('PTTL', $id));
wait_until(fn () => min($left()) > 60_000, 'the ID lasts as long as the lock', 20.0);
same([true, true], [$lock->renew(), $lock->release()], 'the holder renews and releases');
done();
--EXPECT--
4 checks passed
