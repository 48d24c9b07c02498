<?php
/* A second worker for OnceTest. Its arguments are a DSN, the callback's write, and what begins its transaction. */
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Support;

use PDO;
use RedisLock\Pdo\FenceGuard;
use Throwable;

require __DIR__ . '/../../vendor/autoload.php';

$pdo = new PDO($argv[1]);
echo "connected\n";
try {
	array_map($pdo->exec(...), array_slice($argv, 3));
	$hasRun = (new FenceGuard($pdo))->once('b', 1, 'id', static fn () => $pdo->exec($argv[2]));
	$pdo->exec('COMMIT');
	echo serialize($hasRun);
} catch (Throwable $problem) {
	echo serialize(Problem::of($problem));
}
