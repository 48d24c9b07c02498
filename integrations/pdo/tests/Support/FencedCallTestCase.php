<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Support;

use Closure;
use PDO;
use PDOException;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Fenced;
use RedisServer;
use Throwable;

/** Fenced on a real Redis and a real database. */
abstract class FencedCallTestCase extends TestCase
{
	protected RedisServer $redis;

	protected Server $server;

	protected PDO $pdo;

	protected Fenced $fenced;

	/** Elsewhere, a rival waits for the callback's transaction. TEST_MYSQL replaces MariaDB with MySQL. */
	public static function serversThatRefuseCommits(): array
	{
		return ['pgsql' => ['pgsql']] + (getenv('TEST_MYSQL') ? [] : ['mysql' => ['mysql']]);
	}

	protected function tearDown(): void
	{
		unset($this->fenced, $this->pdo, $this->redis);
		gc_collect_cycles();
	}

	protected function open(string $driver, array $attributes = [], mixed ...$settings): void
	{
		$this->redis = Locks::server();
		$this->server = Server::fresh($driver);
		$this->pdo = $this->server->connect($attributes);
		$this->fenced = new Fenced($this->pdo, $this->redis->client(), ...$settings);
	}

	/** Reads the value and writes it back, which loses an update unless something protects it. */
	protected function add(int $amount = 1, ?PDO $pdo = null, ?Closure $between = null): int
	{
		$pdo ??= $this->pdo;
		$value = $pdo->query('SELECT value FROM writes WHERE id = 1')->fetchAll()[0][0] + $amount;
		$between?->__invoke();
		$pdo->exec("UPDATE writes SET value = $value WHERE id = 1");
		return $value;
	}

	protected function stored(): int
	{
		return $this->server->connect()->query('SELECT value FROM writes WHERE id = 1')->fetchColumn();
	}

	/** Redis loses its data, and another worker adds 100 under that lock. */
	protected function takeOver(string $name = 'a'): void
	{
		$this->redis->connect()->must('FLUSHALL');
		$pdo = $this->server->connect();
		(new Fenced($pdo, $this->redis->client()))->run($name, fn () => $this->add(100, $pdo));
	}

	protected function assertThrows(string $class, string $text, Closure $code): void
	{
		try {
			$code();
		} catch (Throwable $problem) {
			$this->assertInstanceOf($class, $problem, (string) $problem);
			$this->assertStringContainsString($text, $problem->getMessage());
			return;
		}
		$this->fail("No $class was thrown");
	}

	/** On MySQL, a read locks its row in the first call after SET TRANSACTION, and not in the second. */
	protected function assertKeepsLevel(Closure $exec, Closure $read): void
	{
		$locksRow = function () use ($read): bool {
			$read('SELECT value FROM writes WHERE id = 1');
			try {
				$this->server->connect()->query('SELECT 1 FROM writes WHERE id = 1 FOR UPDATE NOWAIT');
				return false;
			} catch (PDOException) {
				return true;
			}
		};
		$exec('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE');
		$this->assertSame([true, false], [$this->fenced->run('a', $locksRow), $this->fenced->run('a', $locksRow)]);
	}

	/** The lock is free, the next call commits, and so does a write without the lock. */
	protected function assertUsableWith(int $value): void
	{
		$this->assertSame($value, $this->stored());
		$this->fenced->run('a', $this->add(...), wait: 0.0);
		$this->add();
		$this->assertSame($value + 2, $this->stored());
	}
}
