<?php

/* A report reaches the log once, in a worker and on a web server, and a user's text cannot forge a line there. */

declare(strict_types=1);

use RedisLock\Common\Support\Printable;
use RedisLock\Common\Support\Report;

require __DIR__ . '/../../../tests/php/include/server.inc';
require __DIR__ . '/../../pdo/src/Console/Finding.php';
require __DIR__ . '/../../pdo/src/Table/IdText.php';
foreach (['Printable', 'Report', 'Uninterrupted'] as $class) {
	require __DIR__ . "/../src/Support/$class.php";
}

if (PHP_SAPI !== 'cli') {
	$_SERVER['SCRIPT_FILENAME'] = $_GET['application'] ?? 'first';
	(new Report('ignored', "$_GET[what] is ignored", 'Remove it.'))->log(fn ($line) => print($line));
	return;
}

same('a?[2J?b?????', Printable::text("a\e[2J\nb\r\0\x7f\u{9b}\u{2028}"), 'control characters');
same('a????b', Printable::text("a\u{202a}\u{202e}\u{2066}\u{2069}b"), 'changes of the writing direction');
same('Zoë "東京" \\ 👩‍💻', Printable::text('Zoë "東京" \\ 👩‍💻'), 'text stays text');
same('a??b', Printable::text("a\x9b\nb"), 'invalid UTF-8');
same(['lock' => 'a?', 'fence' => 7], Printable::context(['lock' => "a\n", 'fence' => 7]), 'a context');

$lines = [];
$warn = function (string $line) use (&$lines) {
	$lines[] = $line;
};
foreach (['a', "b\n", 'a', "b\n"] as $what) {
	(new Report('ignored', "$what is ignored", 'Remove it.'))->log($warn);
}
(new Report('ignored', 'c is ignored', 'Remove it.'))->log(fn () => throw new RuntimeException('The disk is full'));
same(['redislock: a is ignored. Remove it.', 'redislock: b? is ignored. Remove it.'], $lines, 'once in a process');

$folder = $argv[1];
$command = [PHP_BINARY, '-n', '-d', "sys_temp_dir=$folder", '-S', '127.0.0.1:0', __FILE__];
$server = proc_open($command, [2 => ['file', "$folder.log", 'w']], $pipes);
try {
	wait_until(fn () => str_contains(file_get_contents("$folder.log"), 'started'), 'the web server listens');
	preg_match('~http://[\d.:]+~', file_get_contents("$folder.log"), $address);
	$get = fn ($what) => file_get_contents("$address[0]/?what=$what");
	[$a, $b] = ['redislock: a is ignored. Remove it.', 'redislock: b is ignored. Remove it.'];
	same([$a, '', $b, '', ''], array_map($get, ['a', 'a', 'b', 'a', 'b']), 'once for many requests');
	same($a, $get('a&application=second'), 'and once for another application');
	foreach (glob("$folder/*") as $file) {
		touch($file, time() - 3601);
	}
	same([$a, ''], array_map($get, ['a', 'a']), 'and again after an hour');
	foreach (glob("$folder/*") as $file) {
		unlink($file);
		symlink("$folder/target", $file);
	}
	same(['', false], [$get('a'), file_exists("$folder/target")], 'a link in the temporary folder is not followed');
	array_map(unlink(...), glob("$folder/*"));
	rmdir($folder);
	same(['', ''], array_map($get, ['a', 'a']), 'never, rather than always, without a temporary folder');
} finally {
	proc_terminate($server);
	proc_close($server);
}
done();
exit(Checks::$failed === 0 ? 0 : 1);
