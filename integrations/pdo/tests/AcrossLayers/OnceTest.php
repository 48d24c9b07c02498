<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\AcrossLayers;

use Closure;
use Doctrine\Common\Collections\ArrayCollection;
use PDOException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\Dialect\Dialects;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Tests\Support\Isolation;
use RedisLock\Pdo\Tests\Support\Peer;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Tests\Support\Session;
use RuntimeException;
use Throwable;
use ValueError;

final class OnceTest extends TestCase
{
	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	private Server $server;

	private Session $db;

	private Claim $claim;

	protected function tearDown(): void
	{
		unset($this->db, $this->claim);
		gc_collect_cycles();
	}

	public static function sessions(): iterable
	{
		foreach (Server::DRIVERS as $driver) {
			yield "$driver, plain" => [$driver, false];
			yield "$driver, framework" => [$driver, true];
		}
	}

	#[DataProvider('sessions')]
	public function testEachIdRunsOnceAndIsComparedExactly(string $driver, bool $isFramework): void
	{
		$this->open($driver, $isFramework);
		$long = str_repeat('x', 1023);
		$ids = ['a1', 'A1', 'a1 ', "a1\0", "a1\0b", "\xff", "\xfe", '0', "'", "{$long}1", "{$long}2"];
		$this->assertSame(array_fill(0, 11, true), array_map($this->writeOnce(...), $ids));
		$this->claim = new Claim('another lock', 3);
		$this->assertSame(array_fill(0, 11, false), array_map($this->writeOnce(...), $ids));
		foreach (['', "{$long}12"] as $id) {
			$problem = $this->failure(ValueError::class, $id, $this->write(...));
			$this->assertSame('The once() ID must be 1 to 1024 bytes, not ' . strlen($id), $problem->getMessage());
		}
		$this->assertSame(11, $this->value());
	}

	#[DataProvider('sessions')]
	public function testAFailureOrASuccessorLeavesNoId(string $driver, bool $isFramework): void
	{
		$this->open($driver, $isFramework);
		$this->failure(RuntimeException::class, 'id', function (): void {
			$this->write();
			throw new RuntimeException();
		});
		(new FenceGuard($this->server->connect()))->claim('a', 6);
		$this->failure(StaleFenceException::class, 'id', $this->write(...));
		$this->claim = new Claim('a', 6);
		$this->assertSame([0, true, 1], [$this->value(), $this->writeOnce('id'), $this->value()]);
	}

	#[DataProvider('sessions')]
	public function testItNestsAndJoinsACallersTransaction(string $driver, bool $isFramework): void
	{
		$this->open($driver, $isFramework);
		$this->db->begin();
		$this->assertTrue($this->writeOnce('outer'));
		$this->db->rollBack();

		$this->db->begin();
		$this->assertTrue($this->db->once($this->claim, 'outer', function (): void {
			$this->assertFalse($this->writeOnce('outer'));
			$this->assertTrue($this->writeOnce('inner'));
			$this->failure(PDOException::class, 'failed', function (): void {
				$this->write();
				$this->db->exec('INSERT INTO writes VALUES (1, 0)');
			});
			$this->write();
		}));
		$this->assertSame(0, $this->value());
		$this->db->commit();
		$this->assertSame(2, $this->value());
		$this->assertSame([false, false, true], array_map($this->writeOnce(...), ['outer', 'inner', 'failed']));
	}

	#[DataProvider('sessions')]
	public function testACallbackThatEndsTheTransactionIsNoSuccess(string $driver, bool $isFramework): void
	{
		$this->open($driver, $isFramework);
		foreach ([['ROLLBACK'], ['ROLLBACK', 'BEGIN'], ['COMMIT'], ['COMMIT', 'BEGIN']] as $index => $statements) {
			$this->failure(NotInTransactionException::class, "id$index", function () use ($statements): void {
				$this->write();
				array_map($this->db->exec(...), $statements);
				$this->write();
			});
		}
		// Plain PHP cannot stop a statement.
		$this->assertSame($isFramework ? 0 : 4, $this->value());
		$this->assertTrue($this->writeOnce('id0'));
	}

	public function testFenceGuardTakesACollectionAsAListOfParts(): void
	{
		$pdo = Server::fresh('sqlite')->connect();
		$once = static fn (mixed $id): bool => (new FenceGuard($pdo))->once('a', 5, $id, static fn () => null);
		$ids = [new ArrayCollection(['fee', 1]), new ArrayCollection(['fee', 2]), 'fee:2'];
		$this->assertSame([true, true, false], array_map($once, $ids));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAFrameworksUnbalancedCallsAreRefused(string $driver): void
	{
		$this->open($driver, true);
		$this->failure(NotInTransactionException::class, 'id', fn () => [$this->write(), $this->db->commit()]);
		$this->failure(CannotFenceException::class, 'id', fn () => [$this->write(), $this->db->begin()]);
		$this->db->begin();
		$this->failure(NotInTransactionException::class, 'id', fn () =>
			[$this->write(), $this->db->rollBack(), $this->db->begin(), $this->write()]);
		$this->db->commit();
		$this->assertSame([0, true], [$this->value(), $this->writeOnce('id')]);
	}

	#[TestWith([false, NotInTransactionException::class])]
	#[TestWith([true, PDOException::class])]
	public function testPostgreSqlsSilentRollbackIsNoSuccess(bool $isFramework, string $class): void
	{
		$this->open('pgsql', $isFramework);
		$swallow = function (): void {
			$this->write();
			try {
				$this->db->exec('SELECT 1 / 0');
			} catch (PDOException) {
			}
		};
		$this->failure($class, 'id', $swallow);
		$this->db->begin();
		$this->failure($class, 'id', $swallow);
		$this->db->commit();
		$this->assertSame([0, true], [$this->value(), $this->writeOnce('id')]);
	}

	#[TestWith([false, false])]
	#[TestWith([true, false])]
	#[TestWith([true, true])]
	public function testASwallowedDeadlockIsNoSuccess(bool $isFramework, bool $writesOn): void
	{
		$this->open('mysql', $isFramework);
		$peer = new Peer($this->server);
		$peer->ask('exec', 'BEGIN');
		// InnoDB rolls back the transaction that has written less.
		$rows = implode(', ', array_map(static fn (int $id) => "($id, 0)", range(3, 100)));
		$peer->ask('exec', "INSERT INTO writes VALUES $rows");
		$this->failure(NotInTransactionException::class, 'id', function () use ($peer, $writesOn, &$code): void {
			$this->write();
			$peer->send('value', 'SELECT value FROM writes WHERE id = 1 FOR UPDATE');
			$peer->waitUntilBlocked();
			try {
				$this->db->exec('UPDATE writes SET value = 1 WHERE id = 3');
			} catch (PDOException $deadlock) {
				$code = $deadlock->errorInfo[1];
			}
			$peer->hear();
			$peer->ask('exec', 'ROLLBACK');
			if ($writesOn) {
				$this->write();
			}
		});
		$this->assertSame([1213, 0, true], [$code, $this->value(), $this->writeOnce('id')]);
	}

	#[TestWith([false, NotInTransactionException::class, 1])]
	#[TestWith([true, CannotFenceException::class, 0])]
	public function testAnImplicitCommitIsNoSuccess(bool $isFramework, string $class, int $value): void
	{
		$this->open('mysql', $isFramework);
		$this->failure($class, 'id', fn () => [$this->write(), $this->db->exec('DROP TABLE IF EXISTS absent')]);
		$this->assertSame($value, $this->value());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAWriteAfterAReconnectIsRefused(string $driver): void
	{
		$this->open($driver, true);
		$other = new Session($this->server->connect(), true);
		$this->failure(NotInTransactionException::class, 'id', static fn () => $other->exec(self::WRITE));
		$this->assertSame([0, true], [$this->value(), $this->writeOnce('id')]);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testASecondSessionMayCommitATransactionThatOnlyReads(string $driver): void
	{
		$this->open($driver, true);
		$other = new Session($this->server->connect(), true);
		$read = $driver === 'pgsql' ? 'SELECT 1' : 'SELECT 1 INTO @a';
		$this->assertTrue($this->db->once($this->claim, 'id', fn () =>
			[$this->write(), $other->begin(), $other->exec($read), $other->commit()]));
		$this->assertSame([1, false], [$this->value(), $this->writeOnce('id')]);
	}

	/** Laravel's job timeout does that. */
	public function testASignalHandlerMayRollBackAndRecordTheFailure(): void
	{
		$this->open('sqlite', true);
		pcntl_signal(SIGUSR2, fn () =>
			[$this->db->rollBack(), $this->db->begin(), $this->write(), $this->db->commit()]);
		try {
			$this->failure(NotInTransactionException::class, 'id', static fn () =>
				[posix_kill(getmypid(), SIGUSR2), pcntl_signal_dispatch()]);
		} finally {
			pcntl_signal(SIGUSR2, SIG_DFL);
		}
		$this->assertSame([1, true], [$this->value(), $this->writeOnce('id')]);
	}

	#[DataProviderExternal(Isolation::class, 'all')]
	public function testTwoHoldersOfDifferentLocksRunAnIdOnce(string $driver, string $level): void
	{
		$this->server = Server::fresh($driver);
		$begin = Isolation::begin($driver, $level);
		$pdo = $this->server->connect();
		array_map($pdo->exec(...), $begin);
		$this->assertTrue((new FenceGuard($pdo))->once('a', 1, 'id', static fn () => $pdo->exec(self::WRITE)));
		$command = [PHP_BINARY, __DIR__ . '/../Support/once.php', $this->server->dsn, self::WRITE, ...$begin];
		$worker = proc_open($command, [1 => ['pipe', 'w']], $pipes);
		try {
			$this->assertSame("connected\n", fgets($pipes[1]));
			for ($end = time() + 60; !$this->isAnyoneBlocked(proc_get_status($worker)['pid']); usleep(2000)) {
				$this->assertTrue(time() < $end && proc_get_status($worker)['running'], 'the worker has not waited');
			}
			$pdo->exec('COMMIT');
			$answer = unserialize(stream_get_contents($pipes[1]));
		} finally {
			proc_terminate($worker, 9);
			proc_close($worker);
		}
		$this->assertTrue($answer === false || $answer->isConflict($driver), var_export($answer, true));
		$this->assertSame(1, $this->value());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testIdsFollowThePrefixAndNoLockHasTheirKey(string $driver): void
	{
		$this->open($driver, true);
		$this->assertTrue($this->writeOnce('c'));
		$keys = array_column(Dialects::of($this->db->pdo, 'redislock_fences')->above($this->db->pdo, 5, 9), 0);
		$this->assertSame(['}:redislock:once:' . hash('sha256', ':c')], $keys);
		foreach ([['', 'c'], ['a', 'b:c'], ['a:b', 'c'], ['a', 'c']] as [$prefix, $id]) {
			$this->claim = new Claim('a', 5, $prefix);
			$this->assertSame([true, false], [$this->writeOnce($id), $this->writeOnce($id)]);
		}
		foreach ([null, 'a'] as $prefix) {
			$this->claim = new Claim($keys[0], 5, $prefix);
			$this->assertTrue($this->writeOnce('d'));
		}
		(new FenceGuard($this->db->pdo))->claim('}:redislock:once:' . hash('sha256', ':e'), 5);
		$this->claim = new Claim('a', 5);
		$this->assertTrue($this->writeOnce('e'));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testTheCleanUpRemovesOldIdsOnly(string $driver): void
	{
		$this->open($driver, false);
		// An id from a counter's fence counts as new, and does not stop the clean-up.
		$this->writeOnce('counted');
		foreach ([63, 61, 0] as $days) {
			$this->claim = new Claim('a', (time() - $days * 86400) * 1_000_000);
			$this->writeOnce("$days");
		}
		$this->assertSame(1, (new CleanUp($this->db->pdo))->run());
		$this->assertSame([true, false, false, false], array_map($this->writeOnce(...), ['63', '61', '0', 'counted']));
	}

	public function testItAddsOneStatementToAFencedTransaction(): void
	{
		$this->open('mysql', true);
		$this->writeOnce('first');
		$count = fn () => (int) $this->db->pdo->query("SHOW SESSION STATUS LIKE 'Questions'")->fetchColumn(1);
		$start = $count();
		$this->writeOnce('second');
		// BEGIN, the id, the write, the count, the check, COMMIT, and the question itself.
		$this->assertSame(7, $count() - $start);
	}

	private function open(string $driver, bool $isFramework): void
	{
		$this->server = Server::fresh($driver);
		$this->db = new Session($this->server->connect(), $isFramework);
		$this->claim = new Claim('a', 5);
	}

	private function writeOnce(string $id): bool
	{
		return $this->db->once($this->claim, $id, $this->write(...));
	}

	private function write(): void
	{
		$this->db->exec(self::WRITE);
	}

	private function failure(string $class, string $id, Closure $callback): Throwable
	{
		try {
			$this->db->once($this->claim, $id, $callback);
		} catch (Throwable $problem) {
			$this->assertSame($class, $problem::class, (string) $problem);
			return $problem;
		}
		$this->fail("once() has returned for $id");
	}

	private function isAnyoneBlocked(int $pid): bool
	{
		$ask = fn (string $sql, int $column) => $this->server->connect()->query($sql)->fetchColumn($column);
		return match ($this->server->driver) {
			'pgsql' => $ask('SELECT COUNT(*) FROM pg_locks WHERE NOT granted', 0) > 0,
			'mysql' => preg_match('/\nTRANSACTIONS\n.*LOCK WAIT/s', $ask('SHOW ENGINE INNODB STATUS', 2)) === 1,
			// Only its busy handler sleeps: in clock_nanosleep or nanosleep.
			'sqlite' => in_array(
				strtok((string) file_get_contents("/proc/$pid/syscall"), ' '),
				php_uname('m') === 'x86_64' ? ['230', '35'] : ['115', '101'],
				true,
			),
		};
	}

	/** What is committed. */
	private function value(): int
	{
		return (int) $this->server->connect()->query('SELECT value FROM writes WHERE id = 1')->fetchColumn();
	}
}
