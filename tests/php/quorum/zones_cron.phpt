--TEST--
Quorum: a job that machines in different zones start together runs exactly once, also with a node down
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/zones.inc';

// Each machine gets the node of its own zone first, so the first vote is split.
$jobs = (int) getenv('TEST_CRON_JOBS') ?: 3;
$quorum = Quorum::start(3);
foreach (['all up' => [0, 1, 2], 'one down' => [1, 2]] as $what => $machines) {
	if (!in_array(0, $machines, true)) {
		$quorum->kill(0);
	}
	foreach ([2, 30, 80] as $milliseconds) {
		$runs = run_cron_jobs(new Zones($quorum, $milliseconds), $machines, "$what, $milliseconds", $jobs, 10.0);
		same(array_fill(0, $jobs, 1), $runs, "$what, $milliseconds ms apart");
	}
}
done();
--EXPECT--
6 checks passed
