--TEST--
Clients of a cluster learn where the slots are with few questions: at first, while slots move, and all at once after a fail-over
--DESCRIPTION--
TEST_PROCESSES can be set: how many begin at once.
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/traffic.inc';

$cluster = new Cluster(replicas: 1);
/** What each node that is there says. */
$each = fn (callable $ask): array => array_map(
	fn (RedisServer $node) => $ask($node->connect()),
	array_filter($cluster->nodes, fn (RedisServer $node) => $node->isAwake()),
);
$forget = fn () => $each(fn (RespConnection $node) => $node->must('CONFIG', 'RESETSTAT'));
$calls = fn (string $command): array => $each(fn (RespConnection $node) => $node->calls()[$command] ?? 0);
$questions = fn (): array => redis_is_before('7.0') ? $each(fn (RespConnection $node) => $node->callsByOthers('cluster')) : $calls('cluster|slots');
$redirections = fn (): array => $each(fn (RespConnection $node) => (int) substr($node->info('errorstats')['errorstat_MOVED'] ?? '', strlen('count=')));
$connections = fn (): array => $each(fn (RespConnection $node) => preg_match_all('/ addr=127\.0\.0\.1:.* flags=N /', $node->must('CLIENT', 'LIST')));

// A new process that knows a node without the lock.
[$first, $second] = $cluster->masters();
foreach ($cluster->masters() as $master) {
	$cluster->client()->lock($cluster->nameOn($master))->synchronized(fn () => null);
}
$forget();
$before = array_sum($connections());
$worker = new Worker('$lock = (new RedisLock\Client($argument[0], prefix()))->lock($argument[1]); tell($lock->acquire()); hear();', [$first->tcpDsn(), $cluster->nameOn($second)]);
check($worker->hear() > 0, 'a new process gets its lock');
$seen = [array_sum($connections()) - $before, array_sum($redirections()), array_sum($calls('evalsha'))];
// Redis 6.0 does not count redirections.
$expected = [2, redis_is_before('6.2') ? 0 : 1, 1];
same($expected, $seen, 'after 4 round trips: to connect, to be sent elsewhere, to connect there, and to get it');
between(0, 1, array_sum($questions()), 'the question where the slots are comes along with them');
$worker->end();

$names = array_map(fn (int $i) => "job $i", range(1, 8));
$forget();
$begun = hrtime(true);
$traffic = new Traffic($first, [$first->tcpDsn()], $names, ['timeout' => 10.0]);
for ($moves = 0; $moves < 40; $moves++) {
	$cluster->moveSlot(lock_key($names[$moves % 8]));
	usleep(50_000);
}
$said = $traffic->end();
same([], $said['errors'], 'no error while slots move');
$seconds = (hrtime(true) - $begun) / 1e9;
// On a busy machine a node can be silent for a moment. Then a client rightly asks two others whether it was replaced.
between(12, 12 * (1 + $seconds) + 2 * $said['stalls'], array_sum($questions()), 'while slots move, each process asks no more than once a second');

// Everybody comes at once, and what they know is out of date: the first node is gone.
$processes = (int) (getenv('TEST_PROCESSES') ?: 20);
$first->kill();
$cluster->waitReplaced($first, lock_key($cluster->nameOn($second)));
$forget();
$workers = Worker::many($processes, 'ready(); tell(acquire_briefly((new RedisLock\Client($argument, prefix()))->lock("job " . getmypid()), 10.0));', $cluster->seededDsn());
$begun = hrtime(true);
start_together($workers);
$got = array_filter(array_map(fn (Worker $worker) => $worker->hear() > 0, $workers));
same($processes, count($got), 'all processes get their locks');
between(0, $processes * (1 + (hrtime(true) - $begun) / 1e9), array_sum($questions()), 'they ask no more than once a second either');
done();
?>
--EXPECT--
25 checks passed
