--TEST--
redislock doctor names an ini file or its folder if its user cannot read it
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
if (posix_geteuid() === 0 && exec('setpriv --bounding-set -dac_override true 2>&1 && echo works') !== 'works') {
	die('skip root cannot give up its capabilities here');
}
--FILE--
<?php

require __DIR__ . '/tool.inc';

$folder = sys_get_temp_dir() . '/redislock-ini-' . bin2hex(random_bytes(4));
register_shutdown_function(fn () => exec('rm -r ' . escapeshellarg($folder)));
array_map(mkdir(...), [$folder, "$folder/etc", "$folder/conf.d"]);
array_map(touch(...), ["$folder/etc/php.ini", "$folder/etc/own.ini", "$folder/conf.d/a.ini"]);
$named = function (string $closed, string $phprc = 'etc', string $options = '') use ($folder): array {
	// Take from root the capabilities with which it reads every file.
	$rights = '-dac_override,-dac_read_search';
	$user = posix_geteuid() === 0 ? "setpriv --bounding-set $rights --inh-caps $rights" : '';
	$php = preg_replace("/ '?-n'? /", ' ', php_command());
	$variables = "PHPRC=$folder/$phprc PHP_INI_SCAN_DIR=$folder/conf.d";
	touch("$folder/$closed");
	chmod("$folder/$closed", 0);
	$out = shell_exec("cd $folder && $variables $user $php $options " . escapeshellarg(tool_program()) . ' doctor');
	chmod("$folder/$closed", 0755);
	check(str_contains((string) $out, 'no-address'), 'doctor has run', out: $out);
	preg_match_all('~cannot read ' . preg_quote($folder) . '/(\S+),~', (string) $out, $found);
	return $found[1];
};

foreach (['etc/php.ini', 'etc', 'conf.d/a.ini', 'conf.d'] as $closed) {
	same([$closed], $named($closed), $closed);
}
same(['etc/own.ini'], $named('etc/own.ini', 'etc/own.ini'), 'PHPRC names the file');
same([], $named('etc/php.ini', options: '-c etc/own.ini'), 'PHP has not looked there');
same(['etc/php-cli.ini'], $named('etc/php-cli.ini'), 'php-cli.ini comes first');
same([], $named('etc/php.ini'), 'and hides php.ini');
done();
--EXPECTF--
%d checks passed
