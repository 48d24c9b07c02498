<?php

declare(strict_types=1);

// Plain PHP reads and writes one order, and then a hundred at once. The control locks their rows.

namespace RedisLock\Bench\Grown;

use RedisLock\Client;
use RedisLock\Pdo\Dialect\Dialects;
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
$callWithMany = static function () use ($meter): void {
	static $pdo, $fenced;
	$pdo ??= $meter->database->connect();
	$ids = range(1, 100);
	$work = static function (string $clause = '') use ($pdo, $ids): void {
		$rows = 'id IN (' . implode(', ', array_fill(0, count($ids), '?')) . ')';
		$read = $pdo->prepare("SELECT id, cents FROM orders WHERE $rows ORDER BY id$clause");
		$read->execute($ids);
		$read->fetchAll();
		$pdo->prepare("UPDATE orders SET cents = cents + 1 WHERE $rows")->execute($ids);
	};
	if ($meter->column === 'control') {
		$pdo->beginTransaction();
		$work(' FOR UPDATE');
		$pdo->commit();
	} else {
		$fenced ??= new Fenced($pdo, new Client('redis://127.0.0.1:' . getenv('TEST_REDIS_PORT')));
		$fenced->run(array_map(static fn (int $id): string => "order:$id", $ids), $work);
	}
};
$readSettings = static function () use ($meter): void {
	static $pdo;
	$pdo = $meter->database->connect();
	if ($meter->column !== 'control') {
		Dialects::of($pdo, 'redislock_fences')->session($pdo);
	}
};
if (getenv('BENCH_COLD')) {
	$settings = ['only connecting and reading the settings' => $readSettings];
	$meter->serve(['the plain call' => $call] + ($meter->database->driver === 'mysql' ? $settings : []));
}
$costs = [];
if ($meter->column === 'control' || class_exists(Fenced::class)) {
	$costs['the plain call in a worker'] = $meter->worker($call);
	$costs['the plain call in a request'] = $meter->request($call);
	$costs['the plain call with 100 locks'] = $meter->worker($callWithMany);
}
echo json_encode($costs);
