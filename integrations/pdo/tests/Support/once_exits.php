<?php
/* once_exits.php DSN IS-NESTED: calls exit() in a callback of once(). A shutdown function then writes. */
declare(strict_types=1);

use RedisLock\Pdo\FenceGuard;

require __DIR__ . '/../../vendor/autoload.php';

$pdo = new PDO($argv[1]);
if ($argv[2] === '1') {
	$pdo->exec('BEGIN');
	$pdo->exec('UPDATE writes SET value = value + 100 WHERE id = 1');
}
register_shutdown_function(static function () use ($pdo, $argv): void {
	$pdo->exec('UPDATE writes SET value = value + 10 WHERE id = 1');
	if ($argv[2] === '1') {
		$pdo->exec('COMMIT');
	}
});
(new FenceGuard($pdo))->once('a', 1, 'id', static function () use ($pdo): void {
	$pdo->exec('UPDATE writes SET value = value + 1 WHERE id = 1');
	exit(3);
});
