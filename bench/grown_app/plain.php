<?php

declare(strict_types=1);

// One read and two writes in plain PHP. The control locks the order's row.

namespace RedisLock\Bench\Grown;

use RedisLock\Client;
use RedisLock\Pdo\Fenced;

require __DIR__ . '/Database.php';
require __DIR__ . '/Meter.php';

$meter = new Meter();
$meter->loadPackages();
$call = static function () use ($meter): void {
	static $pdo, $fenced;
	$pdo ??= $meter->database->connect();
	$work = static function (string $clause = '') use ($pdo): void {
		$read = $pdo->prepare("SELECT cents FROM orders WHERE id = ?$clause");
		$read->execute([7]);
		$cents = (int) $read->fetchColumn() + 1;
		$pdo->prepare('UPDATE orders SET cents = ? WHERE id = 7')->execute([$cents]);
		$pdo->prepare('UPDATE items SET cents = ? WHERE id = 7')->execute([$cents]);
	};
	if ($meter->column === 'control') {
		$pdo->beginTransaction();
		$work(' FOR UPDATE');
		$pdo->commit();
	} else {
		$fenced ??= new Fenced($pdo, new Client('redis://127.0.0.1:' . getenv('TEST_REDIS_PORT')));
		$fenced->run('order:7', $work);
	}
};
$costs = [];
if ($meter->column === 'control' || class_exists(Fenced::class)) {
	$costs['the plain call in a worker'] = $meter->worker($call);
	$costs['the plain call in a request'] = $meter->request($call);
}
echo json_encode($costs);
