--TEST--
A forked child owns none of its parent's locks where the system accepts MADV_WIPEONFORK and ignores it
--EXTENSIONS--
redislock
pcntl
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
require __DIR__ . '/clock.inc';
if (c_compiler() === null) {
	die('skip needs a C compiler');
}
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/clock.inc';

$shim = tempnam(sys_get_temp_dir(), 'redislock-shim');
register_shutdown_function(unlink(...), $shim);
$source = escapeshellarg(__DIR__ . '/ignored_advice.c');
exec('env -u LD_PRELOAD ' . c_compiler() . " -Wall -fPIC -shared -o $shim $source -ldl 2>&1", $output, $status);
same([0, []], [$status, $output], 'the shim compiles');

$code = <<<'PHP'
	$lock = client()->lock('job', 60.0);
	$lock->acquire();
	if (pcntl_fork() === 0) {
		exit(json_encode([$lock->isHeld(), $lock->release()]));
	}
	pcntl_wait($status);
	echo json_encode([$lock->renew(), $lock->release()]), getenv('ADVICE_IGNORED');
	PHP;
// The polyfill gives no advice.
$asked = extension_loaded('redislock') ? 'yes' : '';
foreach ([[], ['CHECKS_ADVICE' => '1']] as $kind) {
	$ran = run_php($code, [], $kind + ['LD_PRELOAD' => trim(getenv('LD_PRELOAD') . " $shim")]);
	same(['output' => "[false,false][true,true]$asked", 'status' => 0], $ran, 'only the parent holds it');
}
done();
--EXPECT--
3 checks passed
