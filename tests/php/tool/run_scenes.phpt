--TEST--
redislock run beside flock: a job never works without its lock, whatever its shape and however it ends
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php
require __DIR__ . '/scenes.inc';

const SHAPES = [
	'plain' => 'sh worker',
	'shell' => 'sh -c "sh worker; true"',
	'pipeline' => 'sh -c "sh worker | cat"',
	'background child' => 'sh -c "sh worker &"',
	// timeout(1) starts a process group.
	'child in another group' => 'sh -c "timeout 600 sh worker &"',
	// As su(1) does.
	'child in another session' => 'sh -c "setsid --wait sh worker; true"',
];

foreach (SHAPES as $shape => $command) {
	compare_with_flock($shape, $command);
}
foreach (['shell', 'pipeline', 'child in another session'] as $shape) {
	compare_ctrl_c($shape, SHAPES[$shape]);
}
done();
--EXPECT--
111 checks passed
