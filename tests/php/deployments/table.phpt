--TEST--
Every kind of lock, plain and self-renewing, on every deployment through every incident
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif_slow.inc';
if (!getenv('TEST_DEPLOYMENTS') && !getenv('SKIP_SLOW_TESTS')) {
	echo 'skip the deployment table runs only with TEST_DEPLOYMENTS=1';
}
?>
--FILE--
<?php
// To look into a failure, TEST_SCENES='cluster hang|quorum' runs only the scenes that match.
require __DIR__ . '/scene.inc';

const KINDS = ['lock', 'shared', 'semaphore', 'set'];
// Only a cluster has slots to move, and the nodes of a quorum have no replicas to fail over to.
const TABLE = [
	'replicas' => [KINDS, ['kill', 'hang', 'failover', 'addresses', 'reshard']],
	'cluster' => [KINDS, ['kill', 'hang', 'failover', 'addresses', 'reshard']],
	'sentinel' => [KINDS, ['kill', 'hang', 'failover', 'addresses']],
	'server' => [KINDS, ['kill', 'hang', 'failover', 'addresses']],
	'quorum' => [['lock', 'set'], ['kill', 'hang', 'addresses']],
];

// The folder of a server is removed even if this test is killed.
$scratch = RedisServer::start();
$quorum = new RedisLock\Client(array_map(fn (int $i) => "unix://$scratch->dir/$i", range(1, 3)));
foreach (['plain', 'renewFor'] as $mode) {
	$acquire = fn (string $kind) => fn () => (new Hold($quorum, "$kind/$mode", ['job'], 10.0))->acquire(0.0);
	$unsupported = 'a quorum does not support shared locks';
	throws(RedisLock\RedisLockError::class, $acquire('shared'), "shared/$mode", $unsupported);
	throws(ValueError::class, $acquire('semaphore'), "semaphore/$mode", 'a quorum does not support semaphores');
}

$hold = fn (int $fence, int $from, int $until, int $limit) => ['fences' => ['job' => $fence], 'asked' => $from]
	+ compact('from', 'until', 'limit');
$rules = fn (array ...$holds) => array_map(fn (string $rule) => strtok($rule, ':'), judge($holds, fn () => false));
same(['exclusion'], $rules($hold(1, 1, 5, 1), $hold(2, 4, 6, 9)), 'the referee sees a reader beside a writer');
same(['exclusion'], $rules($hold(1, 1, 5, 2), $hold(2, 2, 5, 2), $hold(3, 3, 5, 2)), 'and one permit too many');
same(['fence order'], $rules($hold(2, 1, 2, 1), $hold(1, 3, 4, 1)), 'and a fence that goes back');

$library = "$scratch->dir/names.so";
$files = escapeshellarg($library) . ' ' . escapeshellarg(__DIR__ . '/names.c');
passthru("env -u LD_PRELOAD cc -shared -fPIC -o $files -ldl", $status);
if ($status !== 0) {
	throw new RuntimeException('cannot compile names.c');
}
putenv('LD_PRELOAD=' . trim(getenv('LD_PRELOAD') . " $library"));

$code = 'require ' . var_export(__DIR__ . '/scene.inc', true) . ';' . <<<'PHP'
	[$class, $incident, $kinds] = $argument;
	try {
		tell((new Scene(new $class(), $incident, $kinds))->run(fn () => tell('started')));
	} catch (RuntimeException $problem) {
		tell([(string) $problem]);
	}
	PHP;
$waiting = $starting = $running = [];
foreach (TABLE as $deployment => [$kinds, $incidents]) {
	foreach ($incidents as $incident) {
		if (preg_match('/' . getenv('TEST_SCENES') . '/', "$deployment $incident")) {
			$waiting["$deployment $incident"] = [ucfirst($deployment) . 'Deployment', $incident, $kinds];
		}
	}
}
if (redis_is_before('6.2')) {
	// These six need CONFIG SET port or FAILOVER.
	$waiting = array_diff_key($waiting, array_flip(preg_grep('/ addresses$|^server failover$/', array_keys($waiting))));
	echo 'Redis 6.0: ';
}
// Scenes mostly sleep, so they overlap. Their starts need the processor: the busier the machine, the fewer run at once.
while ($waiting !== [] || $running !== []) {
	if ($waiting !== [] && count($starting) < 2 && count($running) < 8) {
		$name = array_key_first($waiting);
		mkdir("$scratch->dir/$name");
		putenv("TEST_NAMES=$scratch->dir/$name");
		$starting[$name] = $running[$name] = new Worker($code, array_shift($waiting));
	}
	usleep(100_000);
	foreach (array_filter($running, fn (Worker $scene) => $scene->hasSpoken()) as $name => $scene) {
		$said = $scene->hear();
		unset($starting[$name]);
		if ($said !== 'started') {
			check($said === [], $name, ...$said);
			$scene->end();
			unset($running[$name]);
		}
	}
}
done();
--EXPECTREGEX--
(28|Redis 6\.0: 22) checks passed
