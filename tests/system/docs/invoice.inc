<?php
/* The reader's database, for the example in README.md. */
declare(strict_types=1);

$pdo = new PDO('sqlite::memory:');
$pdo->exec('CREATE TABLE invoice (id INTEGER PRIMARY KEY, status TEXT NOT NULL, fence BIGINT NOT NULL DEFAULT 0)');
$pdo->exec("INSERT INTO invoice (id, status) VALUES (17, 'open')");
