<?php

/* The tables and the helper functions of docs/extension/fencing.md. */

declare(strict_types=1);

require __DIR__ . '/page.inc';

eval(block_with('fencing.md', 'function readBalance(PDO'));

function database_of_fencing(): PDO
{
	$db = new PDO('sqlite::memory:');
	array_map($db->exec(...), tables_of_fencing());
	return $db;
}

$db = database_of_fencing();
$balances = fn (): array => $db->query('SELECT cents FROM account ORDER BY id')->fetchAll(PDO::FETCH_COLUMN);
