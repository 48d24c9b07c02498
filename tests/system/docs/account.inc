<?php

/* The reader's database, for the example in README.md. */

declare(strict_types=1);

$db = new PDO('sqlite::memory:');
$db->exec('CREATE TABLE account (id INT PRIMARY KEY, cents BIGINT NOT NULL, fence BIGINT NOT NULL DEFAULT 0)');
$db->exec('INSERT INTO account (id, cents) VALUES (7, 1000)');
