--TEST--
Readers with one owner token are told apart on a cluster, also while their slot moves
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../ownership/same_token.inc';

$cluster = new Cluster();
$client = $cluster->client(timeout: 10.0);
check_stale_readers($client);

foreach (['before', 'after'] as $when) {
	[$stale, $next] = [$client->lock($when, 600.0), $client->lock($when, 600.0)];
	foreach ([$stale, $next] as $reader) {
		$client->forceRelease($when);
		$reader->acquire(token: 'web');
		$reader->downgrade();
	}
	$cluster->moveSlot(lock_key($when), ...[$when => function () use ($stale, $next, $when): void {
		same([false, true, true], [$stale->release(), $next->renew(), $next->release()], "$when the keys move");
	}]);
}
done();
--EXPECT--
63 checks passed
