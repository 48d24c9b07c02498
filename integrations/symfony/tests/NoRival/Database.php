<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Doctrine\ORM\Tools\SchemaTool;
use PDO;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Tests\Support\Databases;

/** The programs' database. Its clients take turns, so a statement that waits for another one times out. */
final class Database
{
	private const ROWS = [
		'accounts (id, cents, name, visits, revisions)' => "(1, 900, 'a', 0, 0), (2, 50, 'b', 0, 0), (3, 0, '', 0, 0)",
		'entries (account_id, cents)' => '(1, 100), (1, 200), (2, 300)',
		'invoices (id, account_id, paid, version)' => '(1, 1, 0, 1), (2, 2, 0, 1)',
		'cards (id, number)' => "(1, '#41'), (2, '#42')",
	];

	/** The columns to compare. Each table comes before those that it refers to. */
	private const TABLES = [
		'entries' => 'account_id, cents', 'invoices' => '*', 'accounts' => '*', 'cards' => '*', 'audit' => '*',
		'messenger_messages' => 'queue_name',
	];

	/** @var array<string, mixed> Doctrine's settings */
	public readonly array $connection;

	public readonly PDO $pdo;

	private readonly string $dsn;

	public function __construct(public readonly string $driver)
	{
		if ($driver === 'sqlite') {
			$dsn = 'sqlite:' . Folder::make('no-rival') . '/shop.sqlite';
		} else {
			Databases::create(Databases::dsn($driver), 'no_rival');
			$dsn = preg_replace('/dbname=\w+/', 'dbname=no_rival', Databases::dsn($driver));
		}
		$this->dsn = $dsn;
		// 1002 is MySQL's initial command, whose constant PHP 8.5 has moved.
		$options = $driver === 'mysql' ? [1002 => 'SET innodb_lock_wait_timeout = 1'] : [PDO::ATTR_TIMEOUT => 1];
		$this->connection = ['url' => str_replace('%', '%%', Shop::url($dsn)), 'options' => $options];
	}

	public function create(Application $app): void
	{
		$this->pdo = new PDO($this->dsn);
		if ($this->driver === 'pgsql') {
			$this->pdo->exec('ALTER DATABASE no_rival SET lock_timeout = 1000');
		} elseif ($this->driver === 'sqlite') {
			$this->pdo->exec('PRAGMA journal_mode = WAL');
		}
		$entities = $app->steps->entities;
		(new SchemaTool($entities))->createSchema($entities->getMetadataFactory()->getAllMetadata());
		$this->pdo->exec('CREATE TABLE audit (line VARCHAR(40))');
		$this->pdo->exec('CREATE TABLE done (id VARCHAR(40) PRIMARY KEY)');
		Schema::create($this->pdo);
	}

	public function reset(): void
	{
		$this->pdo->beginTransaction();
		foreach ([...array_keys(self::TABLES), 'done', 'redislock_fences WHERE fence <> 0 OR checks <> 0'] as $table) {
			$this->pdo->exec("DELETE FROM $table");
		}
		foreach (self::ROWS as $table => $rows) {
			$this->pdo->exec("INSERT INTO $table VALUES $rows");
		}
		$this->pdo->commit();
	}

	/**
	 * @param array<string, string> $further other tables, each with the columns to compare
	 * @return array<string, list<string>>
	 */
	public function dump(array $further = []): array
	{
		$tables = [];
		foreach (self::TABLES + $further as $table => $columns) {
			// Some versions of Messenger only mark a handled message on MySQL.
			$where = $table === 'messenger_messages' ? 'WHERE delivered_at IS NULL' : '';
			$rows = $this->pdo->query("SELECT $columns FROM $table $where")->fetchAll(PDO::FETCH_ASSOC);
			$tables[$table] = array_map(json_encode(...), $rows);
			sort($tables[$table]);
		}
		return $tables;
	}
}
