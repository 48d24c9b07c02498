<?php

/* The database and the values that a reader of the quick start in docs/pdo/README.md has. */

declare(strict_types=1);

require __DIR__ . '/../../../integrations/pdo/tests/docs.inc';

$db = new PDO('sqlite::memory:');
RedisLock\Pdo\Schema::create($db);
$db->exec('CREATE TABLE account (id INT PRIMARY KEY, cents INT); INSERT INTO account VALUES (1, 1000), (2, 1000)');
$db->exec('CREATE TABLE price (product TEXT, cents INT)');
[$from, $to, $cents, $eventId, $month, $uploadId] = [1, 2, 300, 'evt-1', '2027-01', 7];
$rows = array_map(fn (int $number) => ["product $number", $number], range(1, 1200));
$stored = fn (): array => $db->query('SELECT cents FROM account UNION ALL SELECT COUNT(*) FROM price')
	->fetchAll(PDO::FETCH_COLUMN);
