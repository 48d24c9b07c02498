<?php

/*
 * Reads a balance, computes and writes it under the database's own lock. See docs/recipes/database-only.md#a-row-lock.
 * SQLite has no row locks, so there the transaction locks the whole database.
 */

declare(strict_types=1);

$db = new PDO('sqlite::memory:'); // use your database here, and create the table in a migration
$db->exec('CREATE TABLE wallet (id INT PRIMARY KEY, cents INT NOT NULL)');
$db->exec('INSERT INTO wallet VALUES (1, 1000)');

function add_interest(PDO $db, int $id): int
{
	$isSqlite = $db->getAttribute(PDO::ATTR_DRIVER_NAME) === 'sqlite';
	$db->exec($isSqlite ? 'BEGIN IMMEDIATE' : 'BEGIN');
	try {
		$read = $db->prepare('SELECT cents FROM wallet WHERE id = ?' . ($isSqlite ? '' : ' FOR UPDATE'));
		$read->execute([$id]);
		$cents = $read->fetchAll(PDO::FETCH_COLUMN)[0] ?? throw new DomainException('unknown wallet');
		$cents += intdiv($cents, 100);
		$db->prepare('UPDATE wallet SET cents = ? WHERE id = ?')->execute([$cents, $id]);
		$db->exec('COMMIT');
		return $cents;
	} catch (Throwable $e) {
		$db->exec('ROLLBACK');
		throw $e;
	}
}

echo add_interest($db, 1), " cents\n";
