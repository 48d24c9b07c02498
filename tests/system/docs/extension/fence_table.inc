<?php

/* The database of a reader who uses redislock/pdo, for README.md, docs/concepts.md and the checklist. */

declare(strict_types=1);

require __DIR__ . '/../../../../integrations/pdo/tests/docs.inc';

$db = new PDO('sqlite::memory:');
$db->exec('CREATE TABLE account (id INT PRIMARY KEY, cents BIGINT); INSERT INTO account VALUES (7, 10000)');
RedisLock\Pdo\Schema::create($db);
