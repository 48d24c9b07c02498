--TEST--
Quorum: many locks that are given back at once are free on every node, and the next acquire() finds the nodes well
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/quorum.inc';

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
	$failed += acquire_briefly($client->lock('next', 60.0)) > 0 ? 0 : 1;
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
done();
?>
--EXPECT--
2 checks passed
