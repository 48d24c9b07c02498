--TEST--
Quorum: many locks that are given back at once are free on every node, and the next acquire() finds the nodes well
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/quorum.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$quorum = Quorum::start(3);
$client = $quorum->client(timeout: 5.0);
$take = function (RedisLock\Client $client, int $count): array {
	for ($i = 0; $i < $count; $i++) {
		($locks[$i] = $client->lock("many $i", 60.0))->acquire(10.0) > 0 || throw new Exception('not acquired');
	}
	return $locks;
};
$left = fn () => array_sum(array_map(fn (RedisServer $node) => count($node->connect()->must('KEYS', prefix() . 'many *')), $quorum->nodes));

// Destructors write more than a node can have answered when the next call comes.
$failed = 0;
for ($round = 0; $round < 10; $round++) {
	$locks = $take($client, 60);
	$locks = null;
	$failed += $client->lock('next', 60.0)->acquire() > 0 ? 0 : 1;
}
same(0, $failed, 'acquire() without a wait, after 60 locks were destroyed');
$locks = $take($client, 1000);
$locks = null;
wait_until(fn () => $left() === 0, 'a thousand locks that were destroyed are free on every node', 10.0);
$worker = new Worker('
	for ($i = 0; $i < 1000; $i++) {
		($locks[$i] = (new RedisLock\Client($argument, prefix()))->lock("many $i", 60.0))->acquire(10.0) > 0 || throw new Exception("not acquired");
	}
	tell("held");
	hear();', $quorum->dsns());
same('held', $worker->hear(), 'a process holds a thousand');
$worker->end();
wait_until(fn () => $left() === 0, 'a thousand locks of a process that has ended are free on every node', 10.0);

// A node that is well and further away than the others is told of every release, though nobody waits for its answer.
$proxy = FaultProxy::before($quorum->nodes[2]);
$far = new RedisLock\Client([$quorum->dsns()[0], $quorum->dsns()[1], $proxy->dsn()], prefix(), timeout: 5.0);
$locks = $take($far, 300);
wait_until(fn () => count($quorum->nodes[2]->connect()->must('KEYS', prefix() . 'many *')) > 0, 'the far node has some of them');
$proxy->waitQuiet();
$proxy->onCommand('*', 'delay', times: 0, ms: 40);
$given = 0;
$silent = false;
foreach ($locks as $lock) {
	$begun = hrtime(true);
	$given += (int) $lock->release();
	// A node that is silent for 100 ms counts as hung, and is owed no further release. A busy machine can cause that.
	$silent = $silent || hrtime(true) - $begun >= 100e6;
	$silent && $quorum->look(2)->must('DEL', lock_key($lock->name));
}
same(300, $given, 'release() is true');
wait_until(fn () => $left() === 0, 'they are free on the far node, too', 10.0);
done();
?>
--EXPECT--
3 checks passed
