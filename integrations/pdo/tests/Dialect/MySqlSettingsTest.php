<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Dialect;

use PDO;
use PDOStatement;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\Console\Diagnosis;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Tests\Support\Locks;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\FencedConnection;
use RedisLock\Pdo\Writes\FenceTable;
use RedisLock\Pdo\Writes\Scope;

/**
 * Settings and proxies that change what our own statements mean.
 *
 * Vitess and PlanetScale are not among them. Fencing would need SELECT ... INTO @variable there, and the fence
 * table's row would have to be in the same shard and transaction as the data.
 */
final class MySqlSettingsTest extends TestCase
{
	/** MySQL has no sequences, but the job is rejected before it finds that out. */
	#[TestWith(['CREATE TEMPORARY SEQUENCE numbers'], 'mysql, a temporary sequence')]
	#[TestWith(['SET sql_select_limit = 0'], 'mysql, no rows')]
	public function testAStaleJobIsRejectedAfter(string $statement): void
	{
		$server = Server::fresh('mysql');
		$pdo = $server->connect();
		$fenced = new FencedConnection(new FenceTable($pdo, 'redislock_fences', ''), 'main', fn () => false);
		$execute = static fn (string $sql) => $fenced->statement($sql, static fn () => $pdo->exec($sql));
		$scope = Scope::open([new Claim('a', 5)], ['main']);
		try {
			array_map($execute, ['BEGIN', 'UPDATE writes SET value = 1']);
			(new FenceGuard($server->connect()))->claim('a', 6);
			array_map($execute, [$statement, 'COMMIT']);
			$this->fail('the job was not rejected');
		} catch (StaleFenceException) {
			$this->assertEquals(0, $server->connect()->query('SELECT SUM(value) FROM writes')->fetchColumn());
		} finally {
			$scope->close();
			$pdo->exec('ROLLBACK');
		}
	}

	#[TestWith([true], 'mysql')]
	#[TestWith([false], 'mysql, no autocommit')]
	public function testNoQueryOfOursDependsOnTheLimitForRows(bool $autocommits): void
	{
		$server = Server::fresh('mysql');
		$pdo = $server->connect([PDO::ATTR_AUTOCOMMIT => $autocommits]);
		$pdo->exec('SET sql_select_limit = 0');
		$redis = Locks::server();
		$fenced = new Fenced($pdo, $redis->client());
		$add = static fn () => $pdo->exec('UPDATE writes SET value = value + 1 WHERE id = 1');
		$pay = static fn (): bool => $fenced->run('a', static fn (): bool => $fenced->once('payment:1', $add));
		$this->assertSame([true, false], [$pay(), $pay()]);

		$guard = new FenceGuard($pdo);
		$old = IdRow::FIRST_TIME;
		$this->assertTrue($guard->once('b', $old, 'payment:2', $add));
		$pdo->exec('COMMIT; SET autocommit = 1');
		$pdo->setAttribute(PDO::ATTR_AUTOCOMMIT, true);
		$this->assertSame(2, $server->connect()->query('SELECT value FROM writes WHERE id = 1')->fetchColumn());
		$this->assertSame([], (new Diagnosis(true, ''))->examine('main', static fn () => [$pdo, 'redislock_fences']));
		$this->assertSame(2, (new CleanUp($pdo))->run());
		// Only the floor remembers this lock now.
		$this->expectException(StaleFenceException::class);
		$guard->claim('b', $old - 1);
	}

	/** By default, ProxySQL turns autocommit on for a plain SELECT outside a transaction. This imitates that rule. */
	#[TestWith([], 'mysql')]
	public function testOnceJoinsTheTransactionOfAConnectionWithoutAutocommitBehindAProxy(): void
	{
		$server = Server::fresh('mysql');
		$pdo = new class ($server->dsn, null, null, [PDO::ATTR_AUTOCOMMIT => false]) extends PDO {
			public function exec(string $statement): int|false
			{
				$this->route($statement);
				return parent::exec($statement);
			}

			public function prepare(string $query, array $options = []): PDOStatement|false
			{
				$this->route($query);
				return parent::prepare($query, $options);
			}

			private function route(string $sql): void
			{
				if (!$this->inTransaction()) {
					parent::exec('SET autocommit = ' . preg_match('/^SELECT (?!.* (FOR UPDATE|SHARE MODE)$)/', $sql));
				}
			}
		};
		(new FenceGuard($pdo))->once('a', 5, 'id', static fn () => $pdo->exec('UPDATE writes SET value = 1'));
		$pdo->exec('ROLLBACK');
		$this->assertEquals(0, $server->connect()->query('SELECT SUM(value) FROM writes')->fetchColumn());
	}
}
