--TEST--
Random rounds through a proxy that cuts, delays, truncates and swallows: no answer is wrong, nothing is left or grows
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

// Side by side, each with a seed and servers of its own.
$first = (int) (getenv('TEST_SEED') ?: 1);
$workers = [];
foreach (range($first, $first + 3) as $seed) {
	putenv("TEST_SEED=$seed");
	$workers[] = new Worker('require $argument; done();', __DIR__ . '/random_rounds.inc');
}
$output = implode(array_map(fn (Worker $worker) => $worker->end()['output'], $workers));
if (!preg_match('/^(\d+ checks passed\n){4}$/', $output)) {
	echo "To repeat this run: TEST_SEED=$first scripts/test --variant default --filter random_rounds\n";
}
echo $output;
?>
--EXPECT--
7 checks passed
7 checks passed
7 checks passed
7 checks passed
