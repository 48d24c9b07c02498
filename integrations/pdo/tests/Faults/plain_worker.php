<?php

declare(strict_types=1);

// A worker in plain PHP that adds to a counter under its lock, and prints how its task has ended.

use RedisLock\Client;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\Tests\Support\Db;

[, $task, $kind, $dsn, $redis, $prefix] = $argv;
require __DIR__ . '/../../vendor/autoload.php';
if (str_starts_with($kind, 'dbal3')) {
	require getenv('TEST_DBAL3') ?: throw new RuntimeException('Set TEST_DBAL3: see integrations/pdo/install');
	$kind = str_replace('dbal3', 'dbal', $kind);
}

$connect = static function () use (&$db, &$fenced, $task, $kind, $dsn, $redis, $prefix): void {
	$db = Db::open($kind, $dsn);
	$fenced = Fenced::on($db->connection, new Client($redis, $prefix), in_array($task, ['pause', 'kill']) ? 0.5 : 30.0);
};
$connect();
$add = static function (?Closure $between = null) use (&$db): void {
	$value = ($db->value)('SELECT n FROM counters WHERE id = 1') + 100;
	$between?->__invoke();
	($db->exec)("UPDATE counters SET n = $value WHERE id = 1");
};
$run = static function (Closure $work, ?string $id = null) use (&$fenced): mixed {
	return $fenced->run('counter:1', $id === null ? $work : static fn () => $fenced->once($id, $work), wait: 30.0);
};
$pause = static function (): void {
	echo 'read ';
	posix_kill(getmypid(), SIGSTOP);
};
$loseConnection = static function () use (&$db, $dsn, $add, $run, $connect): bool {
	$kill = $db->kill(strstr($dsn, ':', true));
	try {
		$run(static fn () => $add(static fn () => (new PDO($dsn))->exec($kill)), 'lost');
	} catch (Exception) {
		echo 'failed ';
	}
	if ($db->transaction === null) {
		$connect();
	}
	return $run($add, 'lost');
};

try {
	echo json_encode(match ($task) {
		'add' => $run($add),
		'race' => count(array_map(static fn () => $run(static fn () => $add(fn () => usleep(2000))), range(1, 15))),
		'pause' => $run(static fn () => $add($pause)),
		'kill' => $run(static fn () => [$add(), posix_kill(getmypid(), SIGKILL)], 'killed'),
		'duplicate' => [$run($add, 'of the job'), $run($add, 'of the worker')],
		'lose' => $loseConnection(),
	});
} catch (Throwable $problem) {
	echo $problem::class;
}
