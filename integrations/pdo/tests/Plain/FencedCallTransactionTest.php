<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Plain;

use Closure;
use Doctrine\DBAL\Exception\DeadlockException;
use DomainException;
use mysqli;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Db;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Tests\Support\Databases;

/** What a callback of Fenced can do to its transaction, and connections as applications set them up. */
final class FencedCallTransactionTest extends FencedCallTestCase
{
	public static function commits(): array
	{
		return array_filter([
			'pgsql, method' => ['pgsql', null],
			'pgsql, COMMIT' => ['pgsql', 'COMMIT'],
			'pgsql, chain' => ['pgsql', 'COMMIT AND CHAIN'],
			'mysql, method' => ['mysql', null],
			'mysql, BEGIN' => ['mysql', 'BEGIN'],
			'mysql, DDL' => ['mysql', 'DROP TABLE IF EXISTS none'],
			'mysql, TRUNCATE' => ['mysql', 'TRUNCATE writes'],
			'mysql, LOCK TABLES' => ['mysql', 'LOCK TABLES writes WRITE'],
		], static fn (array $case): bool => isset(self::serversThatRefuseCommits()[$case[0]]));
	}

	public static function otherConnections(): array
	{
		return ['sqlite' => ['sqlite', []], 'mysql, persistent' => ['mysql', [PDO::ATTR_PERSISTENT => true]]]
			+ (isset(self::serversThatRefuseCommits()['mysql']) ? [] : ['mysql' => ['mysql', []]]);
	}

	#[DataProvider('commits')]
	public function testTheServerRefusesTheCallbacksOwnCommit(string $driver, ?string $sql): void
	{
		$this->open($driver);
		if ($driver === 'mysql') {
			// Otherwise, MariaDB 11 already rejects the stale update, and the callback never reaches its commit.
			$this->pdo->exec('SET @unused = 0 /*M!110602 , innodb_snapshot_isolation = OFF */');
		}
		$work = function () use ($sql): void {
			$this->add(between: $this->takeOver(...));
			if ($sql === null) {
				$this->pdo->commit();
			} else {
				$this->pdo->exec($sql);
			}
		};
		$this->assertThrows(NotInTransactionException::class, 'rolled back', fn () => $this->fenced->run('a', $work));
		$this->assertUsableWith(100);
	}

	#[DataProvider('otherConnections')]
	public function testElsewhereNoRivalCanClaimBeforeThatCommit(string $driver, array $attributes): void
	{
		$this->open($driver, $attributes);
		$rival = $this->server->connect();
		$rival->exec($driver === 'sqlite' ? 'PRAGMA busy_timeout = 0' : 'SET innodb_lock_wait_timeout = 1');
		$work = function () use ($rival): void {
			$this->add();
			$this->redis->connect()->must('FLUSHALL');
			$claim = fn () => (new Fenced($rival, $this->redis->client()))->run('a', fn () => $this->fail('It ran'));
			$this->assertThrows(PDOException::class, '', $claim);
			$this->pdo->exec('COMMIT');
		};
		$this->assertThrows(NotInTransactionException::class, 'has ended', fn () => $this->fenced->run('a', $work));
		$this->assertUsableWith(1);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testSavepointsAndTemporaryTablesWork(string $driver): void
	{
		$this->open($driver);
		$this->fenced->run('a', function (): void {
			$this->pdo->exec('CREATE TEMPORARY TABLE scratch (amount INT)');
			$this->pdo->exec('INSERT INTO scratch VALUES (3)');
			$this->pdo->exec('SAVEPOINT mine');
			$this->add(50);
			$this->pdo->exec('ROLLBACK TO mine');
			$this->add($this->pdo->query('SELECT amount FROM scratch')->fetchAll()[0][0]);
		});
		$this->assertUsableWith(3);
	}

	/**
	 * A library such as dibi expects an error code rather than an exception. In the callback, its users therefore get
	 * the driver's exception where they would normally get the library's.
	 */
	#[DataProviderExternal(Server::class, 'all')]
	public function testAFailedStatementRollsBackInEveryErrorMode(string $driver): void
	{
		$this->open($driver, [PDO::ATTR_ERRMODE => PDO::ERRMODE_SILENT]);
		$work = fn () => [$this->add(), $this->pdo->exec('INSERT INTO writes VALUES (1, 0)')];
		$this->assertThrows(PDOException::class, 'SQLSTATE[23', fn () => $this->fenced->run('a', $work));
		$this->assertSame(PDO::ERRMODE_SILENT, $this->pdo->getAttribute(PDO::ATTR_ERRMODE));
		$this->assertUsableWith(0);
	}

	public function testASwallowedErrorIsNoSuccessOnPostgreSql(): void
	{
		$this->open('pgsql');
		$work = function (): void {
			$this->add();
			$this->assertThrows(PDOException::class, '', fn () => $this->pdo->exec('SELECT 1 / 0'));
		};
		$this->assertThrows(NotInTransactionException::class, 'swallow', fn () => $this->fenced->run('a', $work));
		$this->assertUsableWith(0);
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testADeadlockRollsBackOnMySql(bool $isSwallowed): void
	{
		$this->open('mysql');
		$work = function () use ($isSwallowed): void {
			$this->add();
			try {
				$this->meetDeadlock();
			} catch (PDOException $deadlock) {
				if (!$isSwallowed) {
					throw $deadlock;
				}
			}
			// Only an XA transaction outlasts a deadlock. On MySQL, this write would commit by itself.
			if (isset(self::serversThatRefuseCommits()['mysql'])) {
				$this->add(50);
			}
		};
		$class = $isSwallowed ? NotInTransactionException::class : PDOException::class;
		$this->assertThrows($class, $isSwallowed ? '' : 'Deadlock', fn () => $this->fenced->run('a', $work));
		$this->assertUsableWith(0);
	}

	#[TestWith(['pgsql', 'SELECT pg_backend_pid()', 'SELECT pg_terminate_backend(%d, 20000)'])]
	#[TestWith(['mysql', 'SELECT CONNECTION_ID()', 'KILL %d'])]
	public function testALostConnectionSaysWhatToDo(string $driver, string $idQuery, string $kill): void
	{
		$this->open($driver);
		$kill = sprintf($kill, $this->pdo->query($idQuery)->fetchColumn());
		$work = fn () => [$this->add(), $this->server->connect()->exec($kill)];
		foreach ([$work, fn () => $this->fail('It has reconnected')] as $callback) {
			$run = fn () => $this->fenced->run('a', $callback, wait: 0.0);
			$this->assertThrows(PDOException::class, 'Connect again, and create a new Fenced', $run);
		}
		$this->fenced = new Fenced($this->pdo = $this->server->connect(), $this->redis->client());
		$this->assertUsableWith(0);
	}

	#[TestWith([[PDO::ATTR_AUTOCOMMIT => false]])]
	#[TestWith([[PDO::ATTR_EMULATE_PREPARES => false]])]
	#[TestWith(['single statements'])]
	public function testOtherSettingsOfMySqlGiveTheSameResults(array|string $attributes): void
	{
		$singleStatements = [Server::mySqlAttribute('MULTI_STATEMENTS') => false];
		$this->open('mysql', is_array($attributes) ? $attributes : $singleStatements);
		$this->fenced->each('a', [1, 2], fn (int $amount) => $this->add($amount));
		(new FenceGuard($this->server->connect()))->claim('taken', FenceGuard::MAX_FENCE);
		$this->assertThrows(StaleFenceException::class, 'stale', fn () => $this->fenced->run('taken', $this->add(...)));
		$this->fenced->run('a', $this->add(...));
		$this->assertSame(4, $this->stored());
		if (isset(self::serversThatRefuseCommits()['mysql'])) {
			$work = fn () => $this->add(between: $this->takeOver(...));
			$this->assertThrows(StaleFenceException::class, 'stale', fn () => $this->fenced->run('a', $work));
			$this->assertSame(104, $this->stored());
		}
		$this->assertFalse($this->pdo->inTransaction());
	}

	public function testOutsideXaALevelForOneTransactionReachesTheCallbackOnMySql(): void
	{
		$this->open('mysql', [PDO::ATTR_PERSISTENT => true]);
		$this->assertKeepsLevel($this->pdo->exec(...), fn (string $sql) => $this->pdo->query($sql)->fetchAll());
	}

	public function testOnceDoesNotBeginAfterADeadlockOnMySql(): void
	{
		$this->open('mysql', [PDO::ATTR_PERSISTENT => true]);
		$work = function (): void {
			$this->add();
			$this->assertThrows(PDOException::class, 'Deadlock', $this->meetDeadlock(...));
			$this->fenced->once('id', fn () => $this->add(50));
		};
		$this->assertThrows(NotInTransactionException::class, 'has ended', fn () => $this->fenced->run('a', $work));
		$this->assertUsableWith(0);
	}

	#[TestWith(['dbal', DeadlockException::class])]
	#[TestWith(['dbal-mysqli', DeadlockException::class])]
	#[TestWith(['mysqli', 'mysqli_sql_exception'])]
	#[TestWith(['eloquent', PDOException::class])]
	public function testADeadlockInOnceReachesTheCallerAsItsConnectionReportsIt(string $kind, string $class): void
	{
		$this->open('mysql');
		$db = Db::open($kind, $this->server->dsn);
		$fenced = Fenced::on($db->connection, $this->redis->client());
		$once = fn () => $fenced->once('id', fn () => [$db->add(), $this->meetDeadlock($db->exec)]);
		$this->assertThrows($class, 'Deadlock', fn () => $fenced->run('a', $once));
		foreach ([static fn (): iterable => yield $once(), static fn (): iterable => [yield 1, $once()]] as $items) {
			$this->assertThrows($class, 'Deadlock', fn () => $fenced->each('a', $items(), fn () => null));
		}
		$this->assertTrue($fenced->run('a', fn () => $fenced->once('id', $db->add(...))));
		$this->assertSame(1, $this->stored());
	}

	public function testACallbackCannotCatchDoctrinesDeadlockFromOnceAndWriteOn(): void
	{
		$this->open('mysql');
		$db = Db::open('dbal', $this->server->dsn);
		$fenced = Fenced::on($db->connection, $this->redis->client());
		$work = function () use ($db, $fenced): void {
			try {
				$fenced->once('id', fn () => [$db->add(), $this->meetDeadlock($db->exec)]);
			} catch (DeadlockException) {
				$db->add(50);
			}
		};
		$this->assertThrows(DeadlockException::class, 'Deadlock', fn () => $fenced->run('a', $work));
		$this->assertSame(0, $this->stored());
	}

	public function testUnrelatedCallsCommitAtSerializableWhileTheTableIsSmall(): void
	{
		$this->open('pgsql');
		$this->pdo->exec('ANALYZE redislock_fences');
		$pdo = $this->server->connect();
		$other = new Fenced($pdo, $this->redis->client());
		foreach ([$this->pdo, $pdo] as $session) {
			$session->exec("SET default_transaction_isolation = 'serializable'");
		}
		$overlap = fn () => $this->assertTrue($other->run('b', fn () => $other->once('second', fn () => null)));
		$this->assertTrue($this->fenced->run('a', fn () => $this->fenced->once('first', $overlap)));
	}

	public function testAnUnreadResultDoesNotLetTheNextCallCommitTheFailedOne(): void
	{
		$this->open('mysql', [Server::mySqlAttribute('USE_BUFFERED_QUERY') => false]);
		$work = function () use (&$unread): void {
			$this->add(50);
			$unread = $this->pdo->query('SELECT * FROM writes');
			throw new DomainException();
		};
		$this->assertThrows(CannotFenceException::class, 'connect again', fn () => $this->fenced->run('a', $work));
		$unread->closeCursor();
		$next = fn () => $this->fenced->run('a', $this->add(...));
		$this->assertThrows(CannotFenceException::class, 'closeCursor()', $next);
		$this->assertUsableWith(0);
	}

	/** Call this after a write of the first row. The server rolls back the transaction that has written less. */
	private function meetDeadlock(?Closure $exec = null): void
	{
		$exec ??= $this->pdo->exec(...);
		$other = new mysqli(...$this->mysqliArguments());
		$other->begin_transaction();
		$other->query('INSERT INTO writes VALUES (' . implode(', 0), (', range(3, 30)) . ', 0)');
		$other->query('UPDATE writes SET value = 1 WHERE id = 2');
		$other->query('UPDATE writes SET value = 1 WHERE id = 1', MYSQLI_ASYNC);
		try {
			$exec('UPDATE writes SET value = 2 WHERE id = 2');
		} finally {
			$other->reap_async_query();
			$other->rollback();
		}
	}

	private function mysqliArguments(): array
	{
		$dsn = Databases::parameters('mysql');
		return ['localhost', $dsn['user'], $dsn['password'] ?? null, $dsn['dbname'], null, $dsn['unix_socket']];
	}
}
