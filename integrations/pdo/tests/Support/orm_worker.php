<?php

/*
 * Credits one cent for each payment, and tries again with a new entity manager after a takeover.
 *
 *   php orm_worker.php DSN REDIS FIRST LAST [pauses]
 *
 * With "pauses", its first attempt waits for a line between its read and its flush.
 */

declare(strict_types=1);

use RedisLock\Client;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Manual\Account;
use RedisLock\Pdo\Tests\Support\Db;
use RedisLock\Pdo\Tests\Support\Locks;

require __DIR__ . '/../../vendor/autoload.php';
if (getenv('TEST_DBAL3')) {
	require getenv('TEST_DBAL3');
}
Locks::load();

[, $dsn, $redis, $first, $last] = $argv;
$pauses = isset($argv[5]);
$manager = Db::entityManager($dsn);
for ($payment = (int) $first; $payment <= $last;) {
	$fenced = Fenced::on($manager, new Client($redis));
	$credit = function () use ($manager, &$pauses): void {
		$manager->clear();
		$manager->find(Account::class, 1)->cents++;
		if ($pauses) {
			$pauses = false;
			echo "paused\n";
			fgets(STDIN);
		}
	};
	try {
		$isNew = $fenced->run('a', fn () => $fenced->once(['payment', $payment], $credit), wait: 20.0);
		echo $isNew ? "stored\n" : "skipped\n";
		$payment++;
	} catch (StaleFenceException) {
		echo "stale\n";
		$manager = Db::entityManager($dsn);
	}
}
