<?php

/* A lock that the reader has acquired, and a database class with a hook, for docs/extension. */

declare(strict_types=1);

$lock = new RedisLock('export');
$lock->acquire() ?? throw new RuntimeException('The lock is busy.');

$database = new class {
	public Closure $hook;

	public function beforeEachQuery(Closure $hook): void
	{
		$this->hook = $hook;
	}
};

function exportTable(string $table): void
{
	($GLOBALS['database']->hook)();
	($GLOBALS['betweenQueries'] ?? fn () => null)();
	($GLOBALS['database']->hook)();
	echo "exported $table\n";
}
