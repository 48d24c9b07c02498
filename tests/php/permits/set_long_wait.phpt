--TEST--
A set keeps its turn although its first lease expired while it waited for a later name
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/permits.inc';

$queue = new Queue();
$holder = $queue->server->client(prefix())->lock('job', 600.0);
$holder->acquire();
$set = new Worker(<<<'PHP'
	$locks = (new RedisLock\Client($argument, prefix()))->locks(['first', 'job'], 2.0);
	tell($locks->synchronized(fn (array $fences) => $fences, 60.0));
	PHP, $queue->server->dsn());
$queue->waitForBlocked(1);
$later = $queue->line(['later'])['later'];
wait_until_free('first', $queue->redis);
$holder->release();
check($set->hear()['job'] < $later->hear()['fence'], 'the set is served before a later waiter');
done();
--EXPECT--
1 checks passed
