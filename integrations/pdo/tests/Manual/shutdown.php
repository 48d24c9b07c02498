<?php

declare(strict_types=1);

require __DIR__ . '/../../vendor/autoload.php';

RedisLock\Pdo\Tests\Support\Locks::load();
[, $dsn, $redis] = $argv;
$db = new PDO($dsn);
$recordFailure = static fn (PDO $db) => $db->exec('UPDATE writes SET value = value + 7 WHERE id = 1');

register_shutdown_function(function () use ($db, $dsn, $recordFailure): void {
	if ($db->inTransaction()) {
		try {
			$db->exec('KILL CONNECTION_ID()');
		} catch (PDOException) {
			// the session has ended, and its transaction is rolled back
		}
		$recordFailure(new PDO($dsn));
	}
});

RedisLock\Pdo\Fenced::on($db, new RedisLock\Client($redis))->run('a', static function () use ($db): void {
	$db->exec('UPDATE writes SET value = 100 WHERE id = 1');
	ini_set('memory_limit', '16M');
	echo strlen(str_repeat('x', 32 << 20));
});
