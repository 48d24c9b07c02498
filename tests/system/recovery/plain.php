<?php

// A plain worker with FenceGuard. As docs/pdo/README.md advises, it only exits after a PDOException.
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Closure;
use PDO;
use PDOException;
use RedisLock\Client;
use RedisLock\Pdo\FenceGuard;
use Throwable;

require getenv('TEST_LARAVEL_VENDOR') . '/autoload.php';

function transaction(PDO $db, Closure $work): void
{
	$db->beginTransaction();
	try {
		$work();
		$db->commit();
	} finally {
		if ($db->inTransaction()) {
			$db->rollBack();
		}
	}
}

/** @param int|null $fence null for a job without a lock */
function handle(PDO $db, FenceGuard $guard, array $job, ?int $fence): array
{
	if ($fence !== null) {
		$guard->claim($job['name'], $fence);
	}
	return book(
		$job,
		query: $db->query(...),
		write: fn (string $sql) => transaction($db, function () use ($db, $guard, $job, $fence, $sql): void {
			$guard->check($job['name'], $fence);
			$db->exec($sql);
		}),
		transaction: fn (Closure $work) => transaction($db, $work),
		once: fn (string $id, Closure $work) => $guard->once($job['name'], $fence, $id, $work),
	);
}

$client = new Client($argument['dsn'], $argument['prefix']);
$db = new PDO($argument['database']['dsn'], 'app');
$guard = new FenceGuard($db);
while (true) {
	$job = hear();
	$handle = fn (?int $fence) => handle($db, $guard, $job, $fence);
	try {
		$result = has_lock($job) ? $client->lock($job['name'], 600.0)->synchronized($handle) : $handle(null);
	} catch (PDOException $thrown) {
		echo describe($thrown), "\n";
		exit(1);
	} catch (Throwable $thrown) {
		$result = describe($thrown);
	}
	tell(answer($result));
}
