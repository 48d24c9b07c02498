<?php
/* For --SKIPIF--: says why if no server can be had. */
require_once __DIR__ . '/server.inc';
if (find_redis_binary() === null) {
	die('skip no redis-server or valkey-server: set TEST_REDIS_SERVER or install one');
}
// `pecl run-tests` ignores --EXTENSIONS--.
$phpt = preg_replace('/\.skip\.php$/', '.phpt', get_included_files()[0]);
if (preg_match('/^--EXTENSIONS--\n(.*?)\n--/ms', (string) @file_get_contents($phpt), $section)) {
	foreach (explode("\n", $section[1]) as $extension) {
		if (!extension_loaded($extension)) {
			die("skip needs the extension $extension");
		}
	}
}
