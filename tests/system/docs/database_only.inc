<?php

/* The tables and variables for the plain PHP blocks of docs/recipes/database-only.md. */

declare(strict_types=1);

$db = new PDO('sqlite::memory:');
$db->exec('CREATE TABLE subscribers (email TEXT NOT NULL UNIQUE)');
$db->exec('CREATE TABLE wallets (id INT, cents INT); INSERT INTO wallets VALUES (1, 150)');
$db->exec("CREATE TABLE articles (id INT, body TEXT, version INT); INSERT INTO articles VALUES (1, 'old', 1)");
extract(['email' => 'guest@example.com', 'id' => 1, 'body' => 'new', 'seen' => 1]);
