--TEST--
Fibers that wait for many names look at their locks in batches, and each notices when its own becomes free
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/loop.inc';

const NAMES = 200;

$server = RedisServer::start();
on_loop(function () use ($server) {
	$client = patient_client($server->dsn());
	$redis = $server->connect();
	$make = fn (int $i) => $i % 2 ? $client->lock("name $i", LEASE) : $client->semaphore("name $i", 1, LEASE);
	$holders = array_map(fn (int $i) => hold($make($i)), range(0, NAMES - 1));
	$tasks = array_map(fn (int $i) => waiter($make($i)), range(0, NAMES - 1));
	$attempts = function () use ($redis): array {
		$calls = $redis->calls();
		return [($calls['evalsha'] ?? 0) + ($calls['eval'] ?? 0), $redis->info('stats')['total_reads_processed']];
	};
	[$scripts, $reads] = $attempts();
	// The reads of this test count too, so it looks seldom.
	do {
		TestLoop::pause(0.5);
		[$moreScripts, $moreReads] = $attempts();
	} while ($moreScripts < $scripts + 4 * NAMES);
	check(2 * ($moreReads - $reads) < $moreScripts - $scripts, 'polls share round trips', reads: $moreReads - $reads);

	// Any of them may be the one that sends the batches.
	foreach (range(100, 179) as $i) {
		($tasks[$i]->cancel)();
		unset($tasks[$i]);
	}
	// The first 128 block in Redis, and the others poll. Nothing wakes a waiter whose lock is deleted.
	foreach ([1, 3, 197, 199] as $i) {
		$redis->must('DEL', lock_key("name $i"));
		same('served', $tasks[$i]->join(), "the waiter of deleted lock $i");
	}
	$holders[198]->release();
	same('served', $tasks[198]->join(), 'a waiter that polls for a permit');
	same(5, count(array_filter($tasks, fn (Task $task) => $task->ended)), 'the others still wait');
	$holders = null;
	same(['served'], array_unique(join_all($tasks)), 'all are served');
});

$nodes = [RedisServer::start(), RedisServer::start(), RedisServer::start()];
on_loop(function () use ($nodes) {
	$client = patient_client(array_map(fn (RedisServer $node) => $node->dsn(), $nodes));
	$client->initializeQuorum();
	$holders = array_map(fn (int $i) => hold($client->lock("quorum $i", 60.0)), range(0, 29));
	$tasks = array_map(fn (int $i) => waiter($client->lock("quorum $i")), range(0, 29));
	$holders[29]->release();
	same('served', $tasks[29]->join(), 'on a quorum, the waiter of a released lock');
	$holders = null;
	same(['served'], array_unique(join_all($tasks)), 'on a quorum, all are served');
});
done();
--EXPECT--
10 checks passed
