--TEST--
Slots move all the time, and masters are replaced: no lock is held twice, fences grow, and no caller sees an error, also without a wait
--DESCRIPTION--
TEST_SECONDS and TEST_WORKERS can be set.
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/traffic.inc';

$cluster = new Cluster(replicas: 1);
$names = array_map(fn (int $i) => "job $i", range(1, 8));
// Other keys in some of the slots: these are open for longer while they move.
$fill = "for i = 1, ARGV[1] do redis.call('SET', '{' .. KEYS[1] .. '}:' .. i, string.rep('x', 100)) end";
foreach ([100, 1000, 2000] as $i => $keys) {
	$key = lock_key($names[$i]);
	$cluster->connect($key)->must('EVAL', $fill, 1, $key, $keys);
}
$ways = [
	'key by key' => $cluster->moveSlot(...),
	'at once' => $cluster->canMoveAtomically() ? $cluster->moveSlotAtomically(...) : $cluster->moveSlot(...),
	// One a second, in turn: nodes do not vote twice within two seconds for the replica of the same master.
	'and replicas take over' => function (string $key) use ($cluster) {
		static $turn = 0, $next = 0;
		if (hrtime(true) > $next) {
			$cluster->failOver($cluster->masterOf($turn++ % 3));
			$cluster->settle();
			$next = hrtime(true) + 1e9;
		}
		$cluster->moveSlot($key);
	},
];
foreach ($ways as $way => $move) {
	$traffic = new Traffic($cluster->nodes[0], array_map($cluster->dsn(...), [0, 1, 2]), $names, ['timeout' => 10.0]);
	$end = hrtime(true) + 1e9 * (float) (getenv('TEST_SECONDS') ?: 3);
	for ($moves = 0; hrtime(true) < $end || $moves < 10; $moves++) {
		$move(lock_key($names[array_rand($names)]));
		usleep(random_int(0, 50_000));
	}
	// The last look at the locks has no wait in which the nodes could come to agree.
	$cluster->settle();
	$seen = $traffic->end();
	same([], $seen['errors'], "$way: no error");
	same([0, 0], [$seen['not ours'], $seen['in vain']], "$way: nothing was lost, nobody waited in vain");
	check($seen['acquired'] > $moves, "$way: locks were taken while slots moved", $moves, $seen['acquired']);
}
done();
?>
--EXPECT--
63 checks passed
