<?php

declare(strict_types=1);

// A message with find() and flush(). The control lacks the bundle, and uses Symfony's own lock.

namespace RedisLock\Bench\Grown;

require getenv('BENCH_SYMFONY') . '/autoload.php';
require __DIR__ . '/Database.php';
require __DIR__ . '/Meter.php';

$meter = new Meter();
$meter->loadPackages();
$boot = require dirname(__DIR__, 2) . '/integrations/symfony/bench/grown.php';
$database = $meter->database;
$place = $database->driver === 'pgsql'
	? 'serverVersion=15&host=' . dirname($database->relaySocket)
	: "serverVersion=10.11.0-MariaDB&unix_socket=$database->relaySocket";
mkdir($folder = getenv('BENCH_FOLDER') . '/' . getmypid());
putenv("APP_FOLDER=$folder");
putenv("DATABASE_URL=pdo-$database->driver://$database->user@localhost/" . Database::NAME . "?$place");
putenv('REDISLOCK_DSN=redis://127.0.0.1:' . getenv('TEST_REDIS_PORT'));
$send = $boot($meter->column === 'control' ? 'symfony' : 'redislock');
if (getenv('BENCH_COLD')) {
	$meter->serve(['a Symfony message' => $send]);
}
echo json_encode([
	'a message in a worker' => $meter->worker($send),
	'a message in a request' => $meter->request($send),
]);
