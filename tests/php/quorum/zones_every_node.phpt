--TEST--
Quorum: acquires and releases reach the far nodes too, and failed tries leave nothing there
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/zones.inc';

$quorum = Quorum::start(3);
$quorum->each(null, fn (RespConnection $node) => $node->must('ACL', 'SETUSER', 'app', 'on', '>x', '~*', '+@all'));
$zones = new Zones($quorum, 30);
// The majority is there long before the login to the third node is answered.
$dsns = array_replace($quorum->dsns('app:x'), [2 => $zones->dsns(0, 'app:x')[2]]);
$code = <<<'PHP'
	$client = new RedisLock\Client($argument, prefix(), connectTimeout: 30.0, timeout: 30.0);
	$lock = $client->lock('job', 100.0, renewFor: 600.0);
	tell($lock->acquire() > 0);
	eval(hear());
	PHP;
$ends = ['the end of the process' => '', 'release()' => '$lock->release();', 'unset()' => 'unset($lock);'];
foreach ($ends as $what => $end) {
	$worker = new Worker($code, $dsns);
	same(true, $worker->hear(), "$what: acquired");
	$quorum->waitHeld(3, 'job');
	$worker->tell('');
	$worker->end();
	$quorum->waitHeld(0, 'job');

	// After a long job the connections have been closed as idle.
	$worker = new Worker($code, $dsns, ['redislock.idle_timeout' => '0.2']);
	$worker->hear();
	$quorum->waitHeld(3, 'job');
	$worker->tell("usleep(300_000); $end");
	same(['output' => '', 'status' => 0], $worker->end(), "$what: after a long job");
	$quorum->waitHeld(0, 'job');
}

// Rivals with tokens of their own.
$code = <<<'PHP'
	$lock = (new RedisLock\Client($argument, prefix(), timeout: 30.0))->lock('own', 100.0);
	ready();
	for ($fences = []; count($fences) < 4; $lock->release()) {
		$fences[] = $lock->acquire(60.0, bin2hex(random_bytes(8)));
	}
	tell($fences);
	PHP;
$workers = array_map(fn (int $zone) => new Worker($code, $zones->dsns($zone)), [0, 1, 2, 0]);
start_together($workers);
$fences = array_merge(...array_map(fn (Worker $worker) => $worker->hear(), $workers));
same(16, count(array_unique(array_filter($fences))), 'own tokens: each rival gets its turns');
array_map(fn (Worker $worker) => $worker->end(), $workers);
$quorum->waitHeld(0, 'own');
done();
--EXPECT--
7 checks passed
