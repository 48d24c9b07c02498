<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Plain;

use PDO;
use PDOStatement;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\Console\Diagnosis;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Tests\Support\Php;

/** FenceGuard::once() on connections and tables as applications set them up. */
final class PlainOnceSettingsTest extends TestCase
{
	#[TestWith(['plain'])]
	#[TestWith(['subclass'])]
	#[TestWith(['single write'])]
	public function testTheRequestAfterAFatalErrorCommitsOnAPersistentSqliteConnection(string $how): void
	{
		$server = Server::fresh('sqlite');
		$command = [...Php::command(), '-d', 'display_errors=1', '-d', 'log_errors=0', '-S', '127.0.0.1:0'];
		$command[] = __DIR__ . '/../Support/persistent_requests.php';
		$web = proc_open($command, [2 => ['pipe', 'w']], $pipes, env_vars: ['DSN' => $server->dsn]);
		try {
			$this->assertSame(1, preg_match('~http://[\d.:]+~', fgets($pipes[2]), $address));
			$context = stream_context_create(['http' => ['ignore_errors' => true]]);
			$get = static fn (int $id) =>
				file_get_contents("$address[0]/?" . http_build_query(['how' => $how, 'id' => $id]), context: $context);
			$this->assertStringContainsString('Allowed memory size', $get(1));
			$this->assertSame('done', $get(2));
			$values = $server->connect()->query('SELECT value FROM writes ORDER BY id')->fetchAll(PDO::FETCH_COLUMN);
			$this->assertSame([0, 1], $values);
		} finally {
			proc_terminate($web);
			proc_close($web);
		}
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testPdoSeesTheTransactionWithoutASubclassBeingCalled(string $driver): void
	{
		$pdo = self::recording(Server::fresh($driver));
		(new FenceGuard($pdo))->once('a', 7, 'id', fn () => $this->assertTrue($pdo->inTransaction()));
		$this->assertSame([false, 0], [$pdo->inTransaction(), $pdo->begun]);
		$this->assertTrue($pdo->beginTransaction() && $pdo->rollBack());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testSavepointsHaveTheSameNamesEachTime(string $driver): void
	{
		$guard = new FenceGuard($pdo = self::recording(Server::fresh($driver)));
		foreach (['x', 'y', 'z'] as $id) {
			$guard->once('a', 7, $id, static fn () => $guard->once('a', 7, "inside $id", static fn () => null));
		}
		preg_match_all('/SAVEPOINT (\w+)/', $pdo->sent, $names);
		$this->assertCount(2, array_unique($names[1]));
	}

	public function testAServerWhoseCommitsAndRollbacksDisconnect(): void
	{
		$pdo = Server::fresh('mysql')->connect();
		$pdo->exec("SET completion_type = 'RELEASE'");
		$write = static fn () => $pdo->exec('UPDATE writes SET value = value + 1 WHERE id = 1');
		$once = static fn () => (new FenceGuard($pdo))->once('a', 7, 'id', $write);
		$this->assertSame([true, false], [$once(), $once()]);
		$this->assertSame(1, $pdo->query('SELECT value FROM writes WHERE id = 1')->fetchColumn());
	}

	public function testASubclassThatCountsItsTransactionsOnPostgreSql(): void
	{
		$guard = new FenceGuard(new class (Server::fresh('pgsql')->dsn) extends PDO {
			public function inTransaction(): bool
			{
				return false;
			}
		});
		$guard->claim('a', 7);
		$this->assertTrue($guard->once('a', 7, 'id', static fn () => null));
	}

	/** On MySQL, a statement with an unread result would block the connection for as long as it is kept. */
	#[DataProviderExternal(Server::class, 'all')]
	public function testASubclassThatKeepsItsStatements(string $driver): void
	{
		$pdo = new class (Server::fresh($driver)->dsn) extends PDO {
			public array $statements = [];

			public function prepare(string $query, array $options = []): PDOStatement|false
			{
				return $this->statements[] = parent::prepare($query, $options);
			}
		};
		$once = static fn () => (new FenceGuard($pdo))->once('a', 7, 'id', static fn () => null);
		try {
			$this->assertSame([true, false], [$once(), $once()]);
		} finally {
			$pdo->statements = [];
		}
	}

	/** Before PHP 8.5, the attribute has no effect. */
	public function testAStreamedResultDoesNotPassForATransaction(): void
	{
		$pdo = Server::fresh('pgsql')->connect([PDO::ATTR_PREFETCH => 0]);
		$statement = $pdo->query('SELECT id FROM writes');
		$statement->fetch();
		$this->expectException(NotInTransactionException::class);
		(new FenceGuard($pdo))->check('a', 7);
	}

	#[TestWith(['mysql', "SET lc_messages = 'de_DE'"])]
	public function testAnEndedTransactionIsNoticedInAnyLanguage(string $driver, string $setting): void
	{
		$pdo = Server::fresh($driver)->connect();
		$pdo->exec($setting);
		$this->expectException(NotInTransactionException::class);
		(new FenceGuard($pdo))->once('a', 7, 'id', static fn () => $pdo->exec('COMMIT'));
	}

	#[TestWith(['pgsql', '7f3_redislock_fences'])]
	#[TestWith(['pgsql', 'tenant-7.a$1-redislock_fences'])]
	#[TestWith(['mysql', '1e3_redislock_fences'])]
	#[TestWith(['mysql', 'shop--redislock_fences'])]
	#[TestWith(['sqlite', '7-redislock_fences'])]
	public function testATableNameMayBeginWithADigitOrContainAHyphen(string $driver, string $table): void
	{
		$pdo = Server::fresh($driver)->connect();
		if (str_contains($table, '.')) {
			$pdo->exec('CREATE SCHEMA IF NOT EXISTS "tenant-7"');
		}
		Schema::create($pdo, $table);
		$id = uniqid();
		$once = static fn () => (new FenceGuard($pdo, $table))->once('a', time() * 1_000_000, $id, static fn () => 1);
		$this->assertSame([true, false], [$once(), $once()]);
		$this->assertSame([], (new Diagnosis(true, ''))->examine('main', static fn () => [$pdo, $table]));
		$this->assertSame(0, (new CleanUp($pdo, $table))->run());
	}

	private static function recording(Server $server): PDO
	{
		return new class ($server->dsn) extends PDO {
			public string $sent = '';

			public int $begun = 0;

			public function exec(string $statement): int|false
			{
				$this->sent .= "$statement\n";
				return parent::exec($statement);
			}

			public function beginTransaction(): bool
			{
				$this->begun++;
				return parent::beginTransaction();
			}
		};
	}
}
