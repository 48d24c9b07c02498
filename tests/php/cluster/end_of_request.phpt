--TEST--
The slot of a lock moves during a request: the lock is released at its end, with persistent connections too
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../faults/web.inc';

$cluster = new Cluster();
$key = lock_key('job');
$go = "{$cluster->nodes[0]->dir}/go";
foreach ([false, true] as $persistent) {
	foreach (['the master' => 0, 'another node' => 1] as $what => $offset) {
		// A new process each time: it knows only this node.
		$web = new WebServer(<<<'PHP'
			parse_str($_SERVER['QUERY_STRING'], $query);
			$lock = (new RedisLock\Client($query['dsn'], prefix(), persistent: (bool) $query['persistent']))->lock($query['name'], 600.0);
			echo json_encode($lock->acquire() > 0);
			wait_until(fn () => file_exists($query['go']), 'the slot has moved');
			PHP);
		$nodes = $cluster->masters();
		$dsn = $nodes[(array_search($cluster->owner($key), $nodes, true) + $offset) % 3]->tcpDsn();
		$request = ['dsn' => $dsn, 'persistent' => (int) $persistent, 'go' => $go];
		$browser = new Worker('tell(file_get_contents($argument));', "http://127.0.0.1:$web->port/?" . http_build_query($request + ['name' => 'job']));
		wait_until(fn () => $cluster->connect($key)->must('EXISTS', $key) === 1, 'the request has the lock');
		$cluster->moveSlot($key);
		touch($go);
		same('true', $browser->hear(), "the DSN names $what, persistent: " . json_encode($persistent));
		// A persistent connection is not read at the end of a request, unless it is known to lead to a cluster.
		$persistent && $offset === 0 && $web->get(http_build_query($request + ['name' => 'next']));
		wait_until_free('job', $cluster->connect($key), 10.0);
		unlink($go);
	}
}
done();
?>
--EXPECT--
4 checks passed
