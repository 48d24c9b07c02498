<?php
require __DIR__ . '/../include/skipif.inc';
require __DIR__ . '/skipif_missing.inc';
foreach (['pcntl_fork' => 'pcntl', 'posix_kill' => 'posix'] as $function => $extension) {
	if (!function_exists($function)) {
		die("skip needs the extension $extension");
	}
}
