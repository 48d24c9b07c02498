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

// On extension 1.0.0, the CLI starts the copy that was installed with it, and that PHP must not repeat the warnings.
$server = RedisServer::start();
file_put_contents("$server->dir/redislock", '<?php /* RedisLock\Tool */ echo ini_get("display_errors");');
$delegate = 'require $argv[1]; exit(RedisLock\Tool\OldExtension::delegate(["ls"]));';
$words = array_map(escapeshellarg(...), ['-r', $delegate, tool_classes() . '/OldExtension.php']);
putenv("REDISLOCK_TOOL_PATH=$server->dir");
putenv("PHPRC=$server->dir");
putenv('PHP_INI_SCAN_DIR=');
file_put_contents("$server->dir/php.ini", 'display_errors=1');
same('0', exec(php_command() . ' ' . implode(' ', $words)), 'a second PHP shows none');
done();
--EXPECT--
3 checks passed
