<?php

/* The database and the values that a reader of docs/pdo/README.md has. */

declare(strict_types=1);

require __DIR__ . '/../../../integrations/pdo/tests/docs.inc';

$db = new PDO('sqlite::memory:');
RedisLock\Pdo\Schema::create($db);
$db->exec('CREATE TABLE account (id INT PRIMARY KEY, cents INT); INSERT INTO account VALUES (1, 1000), (2, 1000)');
$db->exec('CREATE TABLE price (product TEXT, cents INT)');
$fenced = RedisLock\Pdo\Fenced::on($db);
extract(['id' => 2, 'from' => 1, 'to' => 2, 'cents' => 300, 'paymentId' => 'pay-1', 'uploadId' => 7]);
$deposit = fn () => $db->exec('UPDATE account SET cents = cents + 300 WHERE id = 2');
$rows = array_map(fn (int $number) => ["product $number", $number], range(1, 1200));
$stored = fn (): array => $db->query('SELECT cents FROM account UNION ALL SELECT COUNT(*) FROM price')
	->fetchAll(PDO::FETCH_COLUMN);
