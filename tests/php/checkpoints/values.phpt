--TEST--
A lost lock changes no computed value in any mode of opcache; under the JIT nothing interrupts, and we say so
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../tool/skipif_missing.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../tool/tool.inc';

$opcache = ['opcache.enable_cli' => '1', 'opcache.file_update_protection' => '0', 'opcache.jit_buffer_size' => '16M'];
$modes = ['no opcache' => ['opcache.enable_cli' => '0', 'opcache.jit' => 'tracing'] + $opcache];
if (!extension_loaded('Zend OPcache') && is_file(PHP_EXTENSION_DIR . '/opcache.so')) {
	$opcache['zend_extension'] = PHP_EXTENSION_DIR . '/opcache.so';
}
// A minimal build of PHP has no opcache, and opcache leaks under the sanitizers.
if ((extension_loaded('Zend OPcache') || isset($opcache['zend_extension'])) && !getenv('TEST_ASAN')) {
	$modes['no buffer'] = ['opcache.jit' => 'tracing', 'opcache.jit_buffer_size' => '0'] + $opcache;
	foreach (['off', 'function', 'tracing', '1235'] as $jit) {
		$modes["JIT $jit"] = ['opcache.jit' => $jit] + $opcache;
	}
}
$code = 'require ' . var_export(__DIR__ . '/constructs.inc', true) . ';
	$jit = function_exists("opcache_get_status") && (opcache_get_status(false)["jit"]["on"] ?? false);
	echo json_encode([$jit, compute_and_lose((int) (getenv("TEST_ROUNDS") ?: 3))]);';
$expected = $actual = [];
foreach ($modes as $mode => $settings) {
	$run = run_php($code, $settings);
	$message = '/^redislock: code cannot be interrupted safely.*only where the JIT is on.*\n/m';
	$output = preg_replace($message, '', $run['output'], -1, $logged);
	[$jit, $seen] = json_decode($output, true) ?? throw new RuntimeException("$mode: status $run[status], $output");
	$doctor = tool(['doctor', '--json'], settings: ['redislock.interrupt' => '1'] + $settings, folder: __DIR__);
	$remedies = array_column(json_decode($doctor['out'], true)['findings'], 'remedy', 'id');
	$hint = str_contains($remedies['jit'] ?? '', 'only where the JIT is on');
	$expected[$mode] = [0, [], [], !$jit, (int) $jit, $jit];
	$actual[$mode] = [$run['status'], $seen['wrong'], $seen['not stopped'], $seen['interrupted'] > 0, $logged, $hint];
}
same($expected, $actual, 'exit status, wrong values, jobs that ran on, interruptions, log lines, a hint of doctor');
done();
--EXPECT--
1 checks passed
