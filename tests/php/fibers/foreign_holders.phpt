--TEST--
Fibers that wait beside SET NX clients look at their locks often, and share the round trips that block their loop
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/loop.inc';

// One more would be a crowd, which only looks once a second.
const NAMES = 16;

$server = RedisServer::start();
on_loop(function () use ($server) {
	$client = patient_client($server->dsn());
	$redis = $server->connect();
	$keys = array_map(fn (int $i) => lock_key("name $i"), range(1, NAMES));
	$nextTurn = fn () => $redis->must('MSET', ...array_merge(...array_map(fn ($key) => [$key, uniqid()], $keys)));
	$nextTurn();
	$tasks = array_map(fn (int $i) => waiter($client->lock("name $i", LEASE)), range(1, NAMES));
	$count = function () use ($redis): array {
		$calls = $redis->calls();
		return [($calls['evalsha'] ?? 0) + ($calls['eval'] ?? 0), $redis->info('stats')['total_reads_processed']];
	};
	[$scripts, $reads] = $count();
	// At one look a second, these rounds would end too early. Their own reads count too, so they are slow.
	for ($round = 0, $looks = 0; $round < 100 && $looks < 100 * NAMES; $round++) {
		TestLoop::pause(0.3);
		$nextTurn();
		[$moreScripts, $moreReads] = $count();
		$looks = $moreScripts - $scripts;
	}
	check($looks >= 100 * NAMES, 'the fibers look often', looks: $looks);
	check(3 * ($moreReads - $reads) < $looks, 'they share round trips', looks: $looks, reads: $moreReads - $reads);
	same([], array_filter($tasks, fn (Task $task) => $task->ended), 'none has got in');

	// Any of them may be the one that sends the batches.
	foreach (array_splice($tasks, NAMES / 2) as $task) {
		($task->cancel)();
	}
	$redis->must('DEL', ...$keys);
	same(['served'], array_unique(join_all($tasks)), 'the others are served');
});
done();
--EXPECT--
4 checks passed
