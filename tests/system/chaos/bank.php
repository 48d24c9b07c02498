<?php
/* The database of the demo, and the ways in which its workers show their fences to it. */
declare(strict_types=1);

require_once __DIR__ . '/by_hand.php';
require_once __DIR__ . '/ObservedConnection.php';
require_once __DIR__ . '/ObservedStatement.php';

spl_autoload_register(static function (string $class): void {
	if (str_starts_with($class, 'RedisLock\\Pdo\\')) {
		require __DIR__ . '/../../../integrations/pdo/src/' . strtr(substr($class, strlen('RedisLock\\Pdo\\')), '\\', '/') . '.php';
	}
});

const LEASE = 0.4;   // Short, so that much happens in a minute.
const OPENING = 10_000;

/** @param string|null $level the isolation level, where the database has several */
function connect(string $dsn, ?string $level = null): PDO
{
	$driver = strstr($dsn, ':', true);
	$options = [PDO::ATTR_ERRMODE => PDO::ERRMODE_EXCEPTION];
	if ($driver === 'mysql') {
		// PHP 8.4 has given the attribute a new name, and 8.5 complains of the old one.
		$options[class_exists(Pdo\Mysql::class) ? Pdo\Mysql::ATTR_FOUND_ROWS : PDO::MYSQL_ATTR_FOUND_ROWS] = true;
	}
	$db = new RedisLock\Tests\Chaos\ObservedConnection($dsn, $options);
	// Nobody is stopped for so long, so every wait for a row ends because the other transaction goes on.
	$db->exec(match ($driver) {
		'pgsql' => "SET lock_timeout = '10s'",
		'mysql' => 'SET innodb_lock_wait_timeout = 10',
		'sqlite' => 'PRAGMA busy_timeout = 10000',
	});
	if ($driver === 'sqlite') {
		$db->exec('PRAGMA synchronous = NORMAL');
	} elseif ($level !== null) {
		$db->exec('SET SESSION ' . ($driver === 'pgsql' ? 'CHARACTERISTICS AS ' : '') . "TRANSACTION ISOLATION LEVEL $level");
	}
	return $db;
}

/** Makes the tables anew, with OPENING cents on each account. */
function open_accounts(PDO $db, int $count): void
{
	if ($db->getAttribute(PDO::ATTR_DRIVER_NAME) === 'sqlite') {
		$db->exec('PRAGMA journal_mode = WAL');
	}
	foreach (['accounts', 'entries', RedisLock\Pdo\FenceGuard::DEFAULT_TABLE] as $table) {
		$db->exec("DROP TABLE IF EXISTS $table");
	}
	$db->exec('CREATE TABLE accounts (id VARCHAR(16) PRIMARY KEY, cents BIGINT NOT NULL, fence BIGINT NOT NULL DEFAULT 0)');
	$db->exec('CREATE TABLE entries (transfer VARCHAR(36), account VARCHAR(16), fence BIGINT NOT NULL,
		was BIGINT NOT NULL, cents BIGINT NOT NULL, PRIMARY KEY (transfer, account))');
	RedisLock\Pdo\Schema::create($db);
	for ($i = 1; $i <= $count; $i++) {
		$db->exec("INSERT INTO accounts (id, cents) VALUES ('a$i', " . OPENING . ')');
	}
}

/** The ways to show fences to the database by hand: row (a column of the row), guard (FenceGuard), none. */
function fencing(string $way): callable
{
	return match ($way) {
		'row' => 'claim',
		'guard' => static function (PDO $db, array $fences): bool {
			try {
				(new RedisLock\Pdo\FenceGuard($db))->checkAll($fences);
				return true;
			} catch (RedisLock\Pdo\StaleFenceException) {
				return false;
			}
		},
		'none' => static fn (): bool => true,
	};
}
