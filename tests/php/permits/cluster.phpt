--TEST--
On a cluster shared locks and semaphores work as on one server, while their slot moves, and who waits is served at its new place
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/permits.inc';

$cluster = new Cluster();
$key = lock_key('job');
$client = $cluster->client();
$gone = fn () => $cluster->connect($key)->must('EXISTS', $key) === 0;
$ways = [
	'key by key' => $cluster->moveSlot(...),
	'at once' => $cluster->canMoveAtomically() ? $cluster->moveSlotAtomically(...) : $cluster->moveSlot(...),
];
foreach ($ways as $way => $move) {
	foreach (['write' => ['r1' => 'read', 'r2' => 'read', 'w' => 'write'], '2/2' => ['s1' => '1/2', 's2' => '1/2', 's3' => '2/2']] as $holds => $wants) {
		$holder = lock_for($client, $holds, 60.0);
		check($holder->acquire(5.0) > 0, "$way: somebody is inside");
		$old = new Queue(server: $cluster->owner($key));
		$line = [];
		foreach ($wants as $who => $what) {
			$line[$who] = permit_worker($old, "$way-$who", $what, servers: $cluster->dsn());
			$old->waitForBlocked(count($line));
		}
		$move($key);
		(new Queue(server: $cluster->owner($key)))->waitForBlocked(count($line));
		same([true, true], [$holder->renew(), $holder->release()], "$way: the holder still has it, and gives it back");
		// Their tickets keep the order.
		foreach (array_keys($line) as $in) {
			check($line[$in]->hear() > $holder->fence(), "$way: $in is in");
			same(true, $line[$in]->ask('leave'), "$way: and gives it back");
			unset($line[$in]);
		}
		wait_until($gone, 'nothing stays locked', 5.0);
		unlink($old->history);
	}
}
foreach ([['read', 'read', 'read', 'write'], ['1/3', '1/3', '2/3']] as $mix) {
	$queue = new Queue();
	riot($queue, $mix, $cluster->dsn(), function () use ($cluster, $key): void {
		for ($i = 0; $i < 10; $i++) {
			$cluster->moveSlot($key);
			usleep(100_000);
		}
	});
	wait_until($gone, 'nothing stays locked', 5.0);
}
done();
?>
--EXPECT--
94 checks passed
