<?php
declare(strict_types=1);

// A page for PHP's web server, which keeps a persistent connection between its requests.
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Tests\Support\Job;

require __DIR__ . '/../../vendor/autoload.php';

$arguments = [getenv('DSN'), null, null, [PDO::ATTR_PERSISTENT => true]];
$pdo = $_GET['how'] === 'subclass' ? new class (...$arguments) extends PDO {
} : new PDO(...$arguments);
$write = static function () use ($pdo): void {
	$pdo->exec("UPDATE writes SET value = 1 WHERE id = $_GET[id]");
	if ($_GET['id'] === '1') {
		ini_set('memory_limit', '8M');
		str_repeat('x', 1 << 24);
	}
};
if ($_GET['how'] === 'single write') {
	$job = new Job($pdo, 7);
	$job->underFence(static fn () => $job->fenced->statement('UPDATE', $write));
} else {
	(new FenceGuard($pdo))->once('a', 7, "order:$_GET[id]", $write);
}
echo 'done';
