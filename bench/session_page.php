<?php
/* One request of sessions.php: adds 1 to a session of 2 KB, and works for 10 ms. */
declare(strict_types=1);

use RedisLock\Session\LockingHandler;

foreach ($_GET['ini'] as $name => $value) {
	if (ini_set($name, $value) === false) {
		throw new RuntimeException("PHP has refused the setting $name");
	}
}
if (isset($_GET['verify'])) {
	foreach (['SessionLock', 'LockingHandler'] as $class) {
		require __DIR__ . "/../integrations/session/src/$class.php";
	}
	session_set_save_handler(new LockingHandler(verify: (bool) $_GET['verify']));
}
// When phpredis gives up waiting, the start or the save fails with a warning.
if (@session_start()) {
	$_SESSION['count'] = ($_SESSION['count'] ?? 0) + 1;
	$_SESSION['padding'] ??= random_bytes(2000);
	usleep(10_000);
	@session_write_close();
}
echo error_get_last() === null ? $_SESSION['count'] : 'refused';
