<?php

// once_forks.php DSN: a callback of once() writes, and forks a child that calls exit().

declare(strict_types=1);

use RedisLock\Pdo\FenceGuard;

require __DIR__ . '/../../vendor/autoload.php';

$pdo = new PDO($argv[1]);
(new FenceGuard($pdo))->once('a', 1, 'id', static function () use ($pdo): void {
	$pdo->exec('UPDATE writes SET value = 1 WHERE id = 1');
	$child = pcntl_fork();
	if ($child === 0) {
		// End before PHP closes the connection, which would end the parent's session too.
		register_shutdown_function(static fn () => posix_kill(getmypid(), SIGKILL));
		exit;
	}
	pcntl_waitpid($child, $status);
});
