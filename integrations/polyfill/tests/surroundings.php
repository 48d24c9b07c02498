<?php

/*
 * The polyfill on Predis after the destructors have run, and after the machine was suspended.
 *
 * The arguments are the autoloaders.
 */
declare(strict_types=1);

require __DIR__ . '/../../../tests/php/include/process.inc';

$server = RedisServer::start();
putenv('TEST_PHP_EXTRA_ARGS=' . getenv('TEST_PREDIS'));
$arguments = [array_slice($argv, 1), $server->dsn('', 'db=3')];

$theirs = (new RedisLock\Client($arguments[1], 'test:', timeout: 30.0))->lock('session', 600.0);
$theirs->acquire();
$worker = new Worker(<<<'PHP'
	array_map(fn (string $file) => require $file, $argument[0]);
	$lock = (new RedisLock\Client($argument[1], 'test:', timeout: 30.0))->lock('session');
	$lock->acquire();
	ob_start(fn (): string => json_encode($lock->acquire()));
	PHP, $arguments);
same(['output' => 'null', 'status' => 0], $worker->end(), 'a call after the destructors uses the same database');

// PHP prefers a function in the caller's namespace, so these move the clocks for the polyfill alone.
const CLOCKS = <<<'PHP'
	eval('namespace RedisLock\Polyfill;
		function microtime() { return \microtime(true) + $GLOBALS["wall"]; }
		function file_get_contents() {
			return $GLOBALS["slept"] === null ? false : sprintf("%.2F 0.00", hrtime(true) / 1e9 + $GLOBALS["slept"]);
		}');
	[$wall, $slept] = [0, 0];
	array_map(fn (string $file) => require $file, $argument[0]);
	$lock = (new RedisLock\Client($argument[1], 'test:', timeout: 30.0))->lock('job', 600.0);
	$lock->acquire();
	[$wall, $slept] = hear();
	tell([$lock->isHeld(), (int) round($lock->remaining() / 200)]);
	PHP;
$cases = [
	'a suspension for longer than the lease' => [[700, 700], [false, 0]],
	'a shorter one' => [[200, 200], [true, 2]],
	'a clock that is set forward' => [[700, 0], [true, 3]],
	'a clock that is set back' => [[-700, 0], [true, 3]],
	'a jump on a system without /proc' => [[700, null], [false, 0]],
];
foreach ($cases as $what => [$clocks, $expected]) {
	$worker = new Worker(CLOCKS, $arguments);
	same($expected, $worker->ask($clocks), $what);
	$worker->end();
}
done();
exit(Checks::$failed > 0 ? 1 : 0);
