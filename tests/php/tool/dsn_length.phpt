--TEST--
redislock: a list of servers that is longer than 1 MiB is refused
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$file = tempnam(sys_get_temp_dir(), 'redislock');
file_put_contents($file, str_pad(shared_dsn() . "\n#", 1024 * 1024, 'secret'));
same(0, tool(['ls', '--servers-file', $file])['status'], 'a file of 1 MiB');

file_put_contents($file, 's', FILE_APPEND);
// The second one never ends, so it must not be read to its end.
foreach ([$file, '/dev/zero'] as $path) {
	$ran = tool(['ls', '--servers-file', $path]);
	check($ran['status'] === 64 && preg_match('~longer than 1 MiB(?!.*secret)~s', $ran['err']) === 1, $path, ran: $ran);
}

file_put_contents($file, str_pad('redislock.servers = "redis://:', 1024 * 1024 + 20, 'secret') . '@127.0.0.1:1"');
$php = php_command() . ' -c ' . escapeshellarg($file);
$said = (string) shell_exec("env -u REDISLOCK_SERVERS $php " . escapeshellarg(tool_program()) . ' ls 2>&1');
check(str_contains($said, 'the list of Redis servers is longer than 1 MiB'), 'in php.ini', said: $said);
check(str_contains((string) shell_exec("$php --ri redislock"), '(not a valid DSN)'), 'phpinfo() does not parse it');
unlink($file);
done();
--EXPECT--
5 checks passed
