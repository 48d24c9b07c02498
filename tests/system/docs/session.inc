<?php
/* The package of docs/recipes/sessions.md as Composer would load it, and a folder for the session's file. */
declare(strict_types=1);

array_map(static fn (string $file) => require_once $file, glob(__DIR__ . '/../../../integrations/session/src/*.php'));

ini_set('session.save_path', $sessions = sys_get_temp_dir() . '/redislock-sessions-' . bin2hex(random_bytes(4)));
mkdir($sessions);
session_id('visitor');    // the same lock in each run
$handler = new SessionHandler();    // the reader's own
register_shutdown_function(static function () use ($sessions): void {
	array_map(unlink(...), glob("$sessions/*"));
	rmdir($sessions);
});
