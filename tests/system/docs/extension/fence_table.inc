<?php

/* The connection of a reader of docs/operations/README.md who uses redislock/pdo. */

declare(strict_types=1);

require __DIR__ . '/../../../../integrations/pdo/tests/docs.inc';

$db = new PDO('sqlite::memory:');
RedisLock\Pdo\Schema::create($db);
