--TEST--
redislock run: display_errors=stderr keeps PHP's start-up warnings out of the job's output
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$broken = ['extension' => 'no_such_extension', 'display_startup_errors' => '1'];
$run = fn (string $display) => tool(['run', 'job', 'echo', 'data'], settings: ['display_errors' => $display] + $broken);

$ran = $run('1');
check($ran['status'] === 0 && preg_match('/no_such_extension.*\ndata$/s', $ran['out']) === 1, 'on stdout', ran: $ran);
$ran = $run('stderr');
same([0, "data\n"], [$ran['status'], $ran['out']], 'on stderr');
done();
--EXPECT--
2 checks passed
