<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Connection;

use Closure;
use Doctrine\DBAL\Exception\ConnectionLost;
use DomainException;
use Exception;
use Generator;
use Illuminate\Database\Eloquent\Model;
use LogicException;
use mysqli_driver;
use mysqli_sql_exception;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\NotAcquiredException;
use RedisLock\Pdo\AfterCommitException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Db;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Wrapper;
use RedisLock\Tests\Support\Environment;
use stdClass;
use TypeError;

/** Fenced::on() with each kind of connection. */
final class FencedCallConnectionTest extends FencedCallTestCase
{
	private Db $db;

	private ?int $reportMode = null;

	protected function tearDown(): void
	{
		if ($this->reportMode !== null) {
			mysqli_report($this->reportMode);
		}
		Model::unsetConnectionResolver();
		unset($this->db);
		parent::tearDown();
	}

	#[DataProviderExternal(Db::class, 'all')]
	public function testItCommitsRollsBackAndSharesItsRowsWithPdo(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$this->pdo->exec('DROP TABLE redislock_fences');
		$this->assertRunThrows(CannotFenceException::class, 'Schema::create()', $this->db->add(...));
		Schema::create($this->db->connection);

		$this->assertSame([1, 0], $this->locked(fn () => [$this->db->add(), $this->stored()]));
		$once = fn (string $id, ?Closure $then = null) =>
			$this->fenced->once($id, fn () => [$this->db->add(), $then?->__invoke()]);
		$this->assertRunThrows(DomainException::class, 'no', fn () => $once('id', self::refuse(...)));
		$this->assertSame([true, false], $this->locked(fn () => [$once('id'), $once('id')]));
		$plain = new Fenced($this->pdo, $this->redis->client());
		$this->assertFalse($plain->run('b', fn () => $plain->once('id', self::refuse(...))));

		$item = fn (int $amount) => [$this->db->add($amount), $amount === 40 ? self::refuse() : null];
		$each = fn () => $this->fenced->each('a', (static fn () => yield from [10, 20, 40])(), $item);
		$this->assertThrows(DomainException::class, 'no', $each);
		$fails = fn () => [$this->db->add(), ($this->db->exec)('DELETE FROM none')];
		$this->assertRunThrows(Exception::class, $kind === 'codeigniter' ? 'has failed' : 'none', $fails);

		$guard = new FenceGuard($this->pdo);
		$guard->claim('old', 1_100_000_000_000_000);
		$this->assertSame(1, (new CleanUp($this->db->connection))->run());
		$guard->claim('taken', FenceGuard::MAX_FENCE);
		$late = fn () => $this->fenced->run('taken', self::refuse(...));
		$this->assertThrows(StaleFenceException::class, 'stale', $late);
		$this->assertWorksWith(32);
	}

	#[DataProviderExternal(Db::class, 'all')]
	public function testARivalOvertakesOrWaitsAndARawCommitIsLoud(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$refuses = Db::refusesCommits($kind, $driver);
		if ($refuses) {
			$overtaken = fn () => $this->db->add(1, $this->takeOver(...));
			$this->assertRunThrows(StaleFenceException::class, 'stale', $overtaken);
		} else {
			$this->pdo->exec($driver === 'sqlite' ? 'PRAGMA busy_timeout = 0' : 'SET innodb_lock_wait_timeout = 0');
			$claim = fn () => (new FenceGuard($this->pdo))->claim('a', FenceGuard::MAX_FENCE);
			$this->locked(fn () => $this->db->add(100, fn () => $this->assertThrows(PDOException::class, '', $claim)));
		}
		$commits = fn () => [$this->db->add(), ($this->db->exec)('COMMIT')];
		$this->assertRunThrows(NotInTransactionException::class, $refuses ? 'rolled back' : 'has ended', $commits);
		if (!$refuses) {
			$goesOn = fn () => [($this->db->exec)('COMMIT'), $this->fenced->once('id', $this->db->add(...))];
			$this->assertRunThrows(NotInTransactionException::class, 'has ended', $goesOn);
		}
		$this->assertWorksWith($refuses ? 100 : 101);
	}

	#[DataProviderExternal(Db::class, 'onServers')]
	public function testALostConnectionRepeatsNothingAndALayerReconnects(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		foreach (['before the write', 'before the commit'] as $count => $id) {
			$kill = $this->killer();
			$work = $count === 0 ? fn () => $this->db->add(1, $kill) : fn () => [$this->db->add(), $kill()];
			$this->assertRunThrows(Exception::class, '', fn () => $this->fenced->once($id, $work));
			$this->assertSame($count, $this->stored());
			if ($this->db->transaction === null) {
				$this->assertRunThrows(PDOException::class, 'Connect again', self::refuse(...));
				$this->connect(Db::open($kind, $this->server->dsn));
			}
			$this->assertTrue($this->locked(fn () => $this->fenced->once($id, $this->db->add(...))));
		}
		if ($this->db->transaction !== null) {
			$cleanUp = fn () => $this->assertSame(0, (new CleanUp($this->db->connection))->run());
			foreach ([$cleanUp, fn () => $this->locked(static fn () => null)] as $call) {
				$this->killer()();
				if (str_starts_with($kind, 'dbal')) {
					// The new session lacks a tenant's search_path or USE, so the application must hear of it.
					$this->assertThrows(ConnectionLost::class, '', $call);
				}
				$call();
			}
		}
		$this->assertWorksWith(2);
	}

	#[TestWith(['dbal'])]
	#[TestWith(['dbal-mysqli'])]
	#[TestWith(['eloquent'])]
	#[TestWith(['codeigniter'])]
	public function testACommitThatFailsIsNoSuccess(string $kind): void
	{
		$this->openAs($kind, 'mysql');
		($this->db->exec)('SET lock_wait_timeout = 1');
		$work = fn () => [$this->db->add(), $this->pdo->exec('FLUSH TABLES WITH READ LOCK')];
		try {
			$this->assertRunThrows(Exception::class, 'Lock wait timeout', $work);
		} finally {
			$this->pdo->exec('UNLOCK TABLES');
		}
		$this->assertWorksWith(0);
	}

	#[DataProviderExternal(Db::class, 'layers')]
	public function testALayerNestsItsTransactionsButNotOurs(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$nested = fn (int $amount) => ($this->db->transaction)(fn () => [$this->db->add($amount)]);
		$this->locked(fn () => $nested(1));
		$this->assertRunThrows(DomainException::class, 'no', fn () => [$nested(10), self::refuse()]);
		($this->db->transaction)(function (): void {
			$this->db->add(100);
			$this->assertRunThrows(CannotFenceException::class, 'outside', self::refuse(...));
		});
		$this->assertWorksWith(101);
	}

	#[TestWith(['dbal', 'pgsql'])]
	#[TestWith(['dbal-mysqli', 'mysql'])]
	#[TestWith(['dbal', 'sqlite'])]
	#[TestWith(['eloquent', 'pgsql'])]
	#[TestWith(['eloquent', 'mysql'])]
	#[TestWith(['eloquent', 'sqlite'])]
	public function testAnUnbalancedCallbackLeavesTheLayerInOrder(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$layer = $this->db->connection;
		$begins = fn () => [$layer->beginTransaction(), $this->db->add()];
		$this->assertRunThrows(NotInTransactionException::class, 'nested transaction', $begins);
		$this->assertRunThrows(DomainException::class, 'no', fn () => [$begins(), self::refuse()]);
		$this->assertRunThrows(NotInTransactionException::class, '', fn () => [$this->db->add(), $layer->rollBack()]);
		$this->assertRunThrows(NotInTransactionException::class, '', fn () => $layer->commit());
		$replaces = fn () => [$this->db->add(), $kind === 'eloquent' ? $layer->reconnect() : $layer->close()];
		$this->assertRunThrows(NotInTransactionException::class, 'replaced', $replaces);
		$this->assertWorksWith(0);
	}

	#[TestWith(['dbal'])]
	#[TestWith(['eloquent'])]
	#[TestWith(['cakephp'])]
	public function testALayerReadsFromThePrimary(string $kind): void
	{
		$this->open('sqlite');
		$this->connect(Db::open($kind, $this->server->dsn, replica: Server::fresh('sqlite')->dsn));
		$this->assertSame([1, 2], [$this->locked($this->db->add(...)), $this->locked($this->db->add(...))]);
	}

	#[TestWith(['dbal', 'mysql'])]
	#[TestWith(['dbal-mysqli', 'mysql'])]
	#[TestWith(['eloquent', 'mysql'])]
	#[TestWith(['cakephp', 'mysql'])]
	#[TestWith(['codeigniter', 'mysql'])]
	public function testALevelForOneTransactionReachesTheCallback(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$this->assertKeepsLevel($this->db->exec, $this->db->value);
	}

	public function testMysqliThrowsDuringACallAndKeepsItsSettings(): void
	{
		$this->openAs('mysqli', 'mysql');
		$this->reportMode = (new mysqli_driver())->report_mode;
		mysqli_report(MYSQLI_REPORT_OFF);
		$fails = fn () => [$this->db->add(), ($this->db->exec)('INSERT INTO writes VALUES (1, 0)')];
		$this->assertRunThrows(mysqli_sql_exception::class, 'Duplicate', $fails);
		$this->assertWorksWith(0);
		$this->assertSame(0, $this->db->connection->errno);
		$this->assertFalse(($this->db->exec)('DO 0; DO 0'));

		$this->db->connection->autocommit(false);
		$this->locked($this->db->add(...));
		$this->db->add(100);
		$this->assertRunThrows(CannotFenceException::class, 'outside', self::refuse(...));
		$this->db->connection->rollback();
		$this->assertSame(3, $this->stored());
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testAHookAfterTheCommitCanTakeTheLockAndNeverLooksLikeABusyOne(string $driver): void
	{
		$this->openAs('eloquent', $driver);
		$withHook = fn (Closure $hook) => fn () => [$this->db->add(), $this->db->connection->afterCommit($hook)];
		$again = fn () => Fenced::on($this->db->connection, $this->redis->client())->run('a', $this->db->add(...), 0.0);
		$this->locked($withHook($again));
		$this->assertSame(2, $this->stored());
		$this->assertRunThrows(DomainException::class, 'no', $withHook(self::refuse(...)));

		$plainLock = fn () => $this->redis->client()->lock('a')->synchronized(self::refuse(...));
		$this->assertRunThrows(AfterCommitException::class, 'do not repeat', $withHook($plainLock));
		$each = fn () => $this->fenced->each('a', [1, 2], $withHook($again));
		$this->assertThrows(AfterCommitException::class, 'do not repeat', $each);
		$this->redis->client()->lock('a')->synchronized(
			fn () => $this->assertRunThrows(NotAcquiredException::class, '', self::refuse(...)),
		);
		$this->assertWorksWith(5);
	}

	public function testATablePrefixNeedsAChosenTable(): void
	{
		$this->openAs('eloquent', 'sqlite');
		$layer = $this->db->connection;
		$once = fn () => $this->fenced->run('a', fn () => $this->fenced->once('invoice:1', time(...)));
		$once();
		$switches = fn () => [$layer->setTablePrefix('north_'), $this->fenced->once('invoice:1', self::refuse(...))];
		$this->assertRunThrows(CannotFenceException::class, 'table prefix', $switches);
		$this->assertRunThrows(CannotFenceException::class, 'table: "redislock_fences"', $this->db->add(...));
		$this->assertRunThrows(CannotFenceException::class, 'table: "north_redislock_fences"', $this->db->add(...));
		$this->fenced = Fenced::on($layer, $this->redis->client(), table: 'redislock_fences');
		$this->assertFalse($once());
		$this->assertWorksWith(0);
	}

	public function testAPrefixThatTheCallbackSetsDoesNotRefuseANewId(): void
	{
		$this->openAs('eloquent', 'sqlite');
		$this->fenced->run('a', function (): void {
			$this->db->connection->setTablePrefix('north_');
			$this->assertTrue($this->fenced->once(['invoice', 1], $this->db->add(...)));
		});
		$this->assertSame(1, $this->stored());
	}

	public function testAPrefixThatAnItemSetsDoesNotStopTheLaterItems(): void
	{
		$this->openAs('eloquent', 'sqlite');
		$credit = fn (string $shop) => [$this->db->connection->setTablePrefix($shop), $this->db->add()];
		$this->fenced->each('a', ['north_', 'south_'], $credit);
		$this->assertSame(2, $this->stored());
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testEloquentMayDisconnectButIsRefusedAfterAPurge(bool $hasModels): void
	{
		$this->open('sqlite');
		$capsule = Db::capsule($this->server->dsn);
		if ($hasModels) {
			$capsule->bootEloquent();
		}
		$this->fenced = Fenced::on($capsule->getConnection(), $this->redis->client());
		$add = fn () => $capsule->getConnection()->table('writes')->where('id', 1)->increment('value');
		$this->locked($add);
		$capsule->getDatabaseManager()->disconnect();
		$this->assertRunThrows(DomainException::class, 'no', fn () => [$add(), self::refuse()]);
		$capsule->getDatabaseManager()->purge();
		$this->assertRunThrows(CannotFenceException::class, 'purge()', $add);
		$this->assertRunThrows(CannotFenceException::class, 'purge()', $add);
		$this->assertSame(1, $this->stored());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testADryRunOfEloquentRecordsNoId(string $driver): void
	{
		$this->openAs('eloquent', $driver);
		$layer = $this->db->connection;
		$add = fn () => $layer->table('writes')->where('id', 1)->increment('value');
		$once = fn () => $this->fenced->once('id', $add);
		$this->assertCount(1, $layer->pretend(fn () => $this->locked($once)));
		$this->assertCount(1, $this->locked(fn () => $layer->pretend($once)));
		$this->assertSame([true, 1], [$this->locked($once), $this->stored()]);
		$this->assertSame([], $layer->pretend(fn () => $this->locked($once)));
	}

	#[TestWith(['sqlite'], 'sqlite')]
	public function testADryRunOfEloquentCleansNothingUp(string $driver): void
	{
		$this->openAs('eloquent', $driver);
		$this->locked($this->db->add(...));
		(new FenceGuard($this->pdo))->claim('old', 1_100_000_000_000_000);
		$cleanUp = new CleanUp($this->db->connection);
		$this->db->connection->pretend(fn () => $this->assertSame(0, $cleanUp->run()));
		$this->assertSame(1, $cleanUp->run());
	}

	#[TestWith(['pdo'], 'mysql, PDO')]
	#[TestWith(['mysqli'], 'mysql, mysqli')]
	public function testAFailedCleanUpLeavesNoTransactionOpenWithoutAutocommit(string $kind): void
	{
		$this->openAs($kind, 'mysql');
		$this->locked($this->db->add(...));
		($this->db->exec)('SET autocommit = 0');
		$cleanUp = new CleanUp($this->db->connection);
		$guard = new FenceGuard($this->pdo);

		$guard->claim('old', 1_100_000_000_000_000);
		$this->pdo->exec("CREATE TRIGGER fail BEFORE DELETE ON redislock_fences FOR EACH ROW SIGNAL SQLSTATE '45000'");
		$this->assertThrows(PDOException::class, '45000', $cleanUp->run(...));
		$this->locked($this->db->add(...));

		// The DELETE that waits for this row is the first statement of its transaction.
		$this->pdo->exec('BEGIN');
		$this->pdo->query("SELECT 1 FROM redislock_fences WHERE resource = 'old' FOR UPDATE")->fetchAll();
		($this->db->exec)('SET innodb_lock_wait_timeout = 1');
		$this->assertThrows(PDOException::class, 'Lock wait timeout', $cleanUp->run(...));
		$this->pdo->exec('ROLLBACK');
		($this->db->exec)('DO 0'); // PDO only learns of an open transaction from a statement that succeeds.
		$this->locked($this->db->add(...));

		$this->pdo->exec("UPDATE redislock_fences SET fence = 12 WHERE resource = 'old'");
		$this->assertThrows(LogicException::class, 'not redislock timestamps', $cleanUp->run(...));
		$this->locked($this->db->add(...));
		$this->assertSame(4, $this->stored());
	}

	#[TestWith(['mysql'], 'mysql')]
	public function testACleanUpLeavesAloneATransactionThatAFailedStatementHasBegun(string $driver): void
	{
		$this->openAs('pdo', $driver);
		$db = $this->db->connection;
		$db->exec("CREATE PROCEDURE half() BEGIN UPDATE writes SET value = 7; SIGNAL SQLSTATE '45000'; END");
		try {
			$db->exec('SET autocommit = 0');
			$this->assertThrows(PDOException::class, '45000', fn () => $db->exec('CALL half()'));
			$this->assertThrows(LogicException::class, 'outside of a transaction', (new CleanUp($db))->run(...));
			$db->exec('COMMIT');
			$this->assertSame(7, $this->stored());
		} finally {
			$db->exec('DROP PROCEDURE half');
		}
	}

	#[TestWith(['mysql'], 'mysql')]
	public function testACleanUpThatAnErrorHandlerEndsLeavesNoTransactionOpen(string $driver): void
	{
		$this->openAs('pdo', $driver);
		$db = $this->db->connection;
		$this->pdo->exec("CREATE TRIGGER fail BEFORE INSERT ON redislock_fences FOR EACH ROW SIGNAL SQLSTATE '45000'");
		$db->exec('SET autocommit = 0');
		$db->setAttribute(PDO::ATTR_ERRMODE, PDO::ERRMODE_WARNING);
		set_error_handler(static fn (int $level, string $message) => throw new Exception($message));
		try {
			$this->assertThrows(Exception::class, '45000', (new CleanUp($db))->run(...));
		} finally {
			restore_error_handler();
		}
		$db->exec('DO 0');
		$this->assertFalse($db->inTransaction());
	}

	#[DataProviderExternal(Db::class, 'all')]
	public function testAFailedCallKeepsNothingOfItsCallerAlive(string $kind, string $driver): void
	{
		$this->openAs($kind, $driver);
		$ended = [];
		$items = static function (string $name) use (&$ended): Generator {
			try {
				yield 1;
			} finally {
				$ended[] = $name;
			}
		};
		$fails = static fn (): Generator => [yield 1, self::refuse()];
		$holding = static fn (Generator $held): Closure => static fn () => $held->key();
		$setting = ini_set('zend.exception_ignore_args', '0');
		gc_disable();
		try {
			$each = fn () => $this->fenced->each('a', $items('items'), self::refuse(...));
			$this->assertThrows(DomainException::class, 'no', $each);
			$each = function () use ($items, $fails, $holding): void {
				$held = $items('callback');
				$held->current();
				$this->fenced->each('a', $fails(), $holding($held));
			};
			$this->assertThrows(DomainException::class, 'no', $each);
			$this->assertSame(['items', 'callback'], $ended);
		} finally {
			gc_enable();
			ini_set('zend.exception_ignore_args', $setting);
		}
	}

	public function testAPdoObjectThatItsLayerHasDroppedIsRefused(): void
	{
		$this->openAs('dbal', 'sqlite');
		$layer = $this->db->connection;
		$this->fenced = new Fenced($layer->getNativeConnection(), $this->redis->client());
		$begins = fn () => $layer->getNativeConnection()->beginTransaction();
		$this->assertRunThrows(PDOException::class, 'Fenced::on()', $begins);
		$closes = fn () => [$this->db->add(), $layer->close()];
		$this->assertRunThrows(NotInTransactionException::class, 'replaced', $closes);
		$this->assertRunThrows(CannotFenceException::class, 'no longer has', $this->db->add(...));
		$this->assertSame(0, $this->stored());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAWrapperThatBreaksItsContractIsLoud(string $driver): void
	{
		$this->open($driver);
		$swallows = function (Closure $work): void {
			$this->pdo->beginTransaction();
			try {
				$work();
			} catch (DomainException) {
				$this->pdo->rollBack();
			}
		};
		$cases = [
			[static fn () => null, NotInTransactionException::class],
			[static fn (Closure $work) => $work(), NotInTransactionException::class],
			[fn (Closure $work) => [$this->pdo->beginTransaction(), $work()], NotInTransactionException::class],
			[fn (Closure $work) => [$this->pdo->exec('BEGIN'), $work(), $work()], NotInTransactionException::class],
			[$swallows, DomainException::class],
		];
		foreach ($cases as [$transaction, $class]) {
			$this->fenced = Fenced::on(new Wrapper(fn () => $this->pdo, $transaction), $this->redis->client());
			$work = fn () => [$this->add(), $transaction === $swallows ? self::refuse() : null];
			$this->assertRunThrows($class, '', $work);
		}
		$this->fenced = Fenced::on(new Wrapper(fn () => $this->pdo, null), $this->redis->client());
		$this->assertUsableWith(0);
	}

	public function testOtherObjectsAreRefusedWithTheReason(): void
	{
		$this->open('sqlite');
		if (!class_exists('wpdb')) {
			class_alias((new class {
			})::class, 'wpdb');
		}
		foreach ([Fenced::on(...), Schema::create(...), static fn (object $db) => new CleanUp($db)] as $takes) {
			$this->assertThrows(TypeError::class, 'object cache', static fn () => $takes(new \wpdb()));
			$this->assertThrows(TypeError::class, 'Wrapper', static fn () => $takes(new stdClass()));
		}
		$this->fenced = Fenced::on(new Wrapper(static fn () => new stdClass(), null), $this->redis->client());
		$this->assertRunThrows(CannotFenceException::class, 'pdo_pgsql', self::refuse(...));
	}

	public function testWithoutTheExtensionTheMessageNamesItAndThePolyfill(): void
	{
		$code = 'require $argv[1]; RedisLock\Pdo\Fenced::on(new PDO("sqlite::memory:"));';
		$extensions = ['-d', 'extension=pdo', '-d', 'extension=pdo_sqlite'];
		$command = [PHP_BINARY, '-n', ...$extensions, '-r', $code, __DIR__ . '/../docs.inc'];
		exec(implode(' ', array_map(escapeshellarg(...), $command)) . ' 2>&1', $output);
		$this->assertMatchesRegularExpression('~CannotFence.*extension.*redislock/polyfill~', implode($output));
	}

	#[TestWith(['mysql'], 'mysql')]
	public function testMysqliWorksBehindAProxyThatAnnouncesAnotherServer(string $driver): void
	{
		$this->open($driver);
		preg_match('/unix_socket=([^;]+)/', $this->server->dsn, $socket);
		$own = Environment::folder() . '/proxy.sock';
		$command = [PHP_BINARY, __DIR__ . '/../Support/version_proxy.php', $own, $socket[1]];
		$proxy = proc_open($command, [1 => ['pipe', 'w']], $pipes);
		try {
			$this->assertSame("listening\n", fgets($pipes[1]));
			$this->connect(Db::open('mysqli', str_replace($socket[1], $own, $this->server->dsn)));
			$this->assertSame('8.0.11', $this->db->connection->server_info);
			Schema::create($this->db->connection);
			$this->assertSame(0, (new CleanUp($this->db->connection))->run());
			$this->db->connection->begin_transaction();
			$this->assertRunThrows(CannotFenceException::class, 'outside', self::refuse(...));
			$this->db->connection->rollback();
			$this->assertWorksWith(0);
		} finally {
			proc_terminate($proxy);
			proc_close($proxy);
		}
	}

	private static function refuse(): never
	{
		throw new DomainException('no');
	}

	private function openAs(string $kind, string $driver): void
	{
		$this->open($driver);
		$this->connect(Db::open($kind, $this->server->dsn));
	}

	private function connect(Db $db): void
	{
		$this->db = $db;
		$this->fenced = Fenced::on($db->connection, $this->redis->client());
	}

	private function locked(Closure $work): mixed
	{
		return $this->fenced->run('a', $work, wait: 0.0);
	}

	private function assertRunThrows(string $class, string $text, Closure $work): void
	{
		$this->assertThrows($class, $text, fn () => $this->locked($work));
	}

	/** The next call commits, and so does a write without the lock. */
	private function assertWorksWith(int $value): void
	{
		$this->assertSame($value, $this->stored());
		$this->locked($this->db->add(...));
		$this->db->add();
		$this->assertSame($value + 2, $this->stored());
	}

	private function killer(): Closure
	{
		$kill = $this->db->kill($this->server->driver);
		return fn () => $this->pdo->exec($kill);
	}
}
