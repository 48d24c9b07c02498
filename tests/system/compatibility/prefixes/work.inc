<?php

/* What a server does under its lock, in either framework. */

declare(strict_types=1);

use RedisLock\LostException;
use RedisLock\Pdo\Schema;

function create_tables(string $database): void
{
	$pdo = new PDO("sqlite:$database");
	Schema::create($pdo);
	$pdo->exec('CREATE TABLE accounts (cents int); INSERT INTO accounts VALUES (0)');
}

/**
 * @param Closure(Closure): mixed $underLock
 * @param Closure(string): mixed $query
 */
function withdraw(Closure $underLock, Closure $query): string
{
	try {
		$underLock(static function () use ($query): void {
			$query('SELECT cents FROM accounts');
			tell('has read');
			hear();
			$query('UPDATE accounts SET cents = cents - 100');
		});
		return 'committed';
	} catch (LostException) {
		return 'rejected';
	}
}
