--TEST--
redislock under disable_functions and open_basedir: a command works, or exits with 78 and names the setting
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start();
$try = fn (array $words, array $settings): array
	=> tool($words, ['REDISLOCK_SERVERS' => $server->dsn()], settings: $settings, folder: $server->dir);

$harmless = 'ini_set,set_time_limit,getenv,getmypid,gethostname,cli_set_process_title,exec,proc_open,readlink';
$basedir = dirname(tool_program(), 2) . ':' . tool_classes() . ":$server->dir";
$commands = [['ls'], ['inspect', 'job'], ['doctor'], ['top', '--count', '1', '-i', '0.1'], ['run', 'job', 'true']];
$hosts = [['disable_functions' => $harmless], ['disable_functions' => 'scandir'], ['open_basedir' => $basedir]];
foreach ($hosts as $settings) {
	foreach ($commands as $words) {
		$ran = $try($words, $settings);
		check($ran['status'] === 0 && substr_count($ran['err'], "\n") <= 1, "$words[0] works", ran: $ran);
	}
}
check($server->connect()->must('EXISTS', side_key(prefix() . 'job', 'fence')) === 1, 'REDISLOCK_SERVERS is read');

$needs = [
	'putenv' => ['run', 'never', 'true'],
	'pcntl_exec' => ['run', 'never', 'true'],
	'posix_kill' => ['run', 'never', 'true'],
	'stream_isatty' => ['run', 'never', 'true'],
	'stream_set_timeout' => ['run', 'never', 'true'],
	'pcntl_fork' => ['bench'],
	'pcntl_signal' => ['top'],
	'usleep' => ['watch', 'job', '--for', '5'],
];
foreach ($needs as $function => $words) {
	$ran = $try($words, ['disable_functions' => $function]);
	$named = str_contains($ran['err'], $function) && str_contains($ran['err'], 'disable_functions');
	check($ran['status'] === 78 && $named, "$words[0] without $function", ran: $ran);
}
same([], $server->connect()->must('KEYS', '*never*'), 'run has taken no lock');

$ran = $try(['run', 'job', 'no-such-program'], ['open_basedir' => $basedir]);
check($ran['status'] === 69 && str_contains($ran['err'], 'no-such-program'), 'a missing program', ran: $ran);
$ran = $try(['ls', '--servers-file', '/etc/hostname'], ['open_basedir' => $basedir]);
check(str_contains($ran['err'], 'open_basedir'), 'a hidden file', ran: $ran);
done();
--EXPECT--
27 checks passed
