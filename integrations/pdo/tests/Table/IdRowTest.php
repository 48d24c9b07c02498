<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Table;

use PDO;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Table\RawConnection;
use RedisLock\Pdo\Table\Unfinished;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\UnfinishedException;

/** The time and the mark of an id, and what is left of it after exit(). */
final class IdRowTest extends TestCase
{
	use Failures;

	#[DataProviderExternal(Server::class, 'all')]
	public function testAnIdWithoutAFenceHasTheTimeOfTheDatabase(string $driver): void
	{
		$pdo = Server::fresh($driver)->connect();
		// Only MySQL lets a session have a clock of its own.
		$offset = $driver === 'mysql' ? 86400 : 0;
		$start = time() - $offset;
		if ($driver === 'mysql') {
			$pdo->exec("SET time_zone = '+09:00', timestamp = $start");
		}
		$this->assertTrue((new IdRow('id', null))->insert(self::raw($pdo)));
		$seconds = intdiv((int) $pdo->query('SELECT MAX(fence) FROM redislock_fences')->fetchColumn(), 1_000_000);
		$this->assertContains($seconds, range($start, time() - $offset));
		$this->assertSame(0, (new CleanUp($pdo))->run());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testOnlyTheInsertionThatStandsIsMarked(string $driver): void
	{
		$pdo = Server::fresh($driver)->connect();
		$raw = self::raw($pdo);
		foreach (Unfinished::STORED as $cause) {
			[$first, $second] = [new IdRow($cause->name, null), new IdRow($cause->name, null)];
			$this->assertSame([true, false], [$first->insert($raw), $second->insert($raw)]);
			$this->assertSame([true, false], [$first->exists($raw), $second->exists($raw)]);
			$second->mark($raw, $cause);
			$this->assertNull($second->read($raw)?->unfinished);
			$first->mark($raw, $cause);
			$this->assertSame([false, $cause], [$second->insert($raw), $second->read($raw)?->unfinished]);
			$once = fn () => (new FenceGuard($pdo))->once('a', 1, $cause->name, $this->fail(...));
			$this->assertFails(UnfinishedException::class, $cause->cause(), $once);
		}
		$marks = $pdo->query('SELECT checks FROM redislock_fences WHERE checks < 0 ORDER BY checks DESC');
		$this->assertSame([-1, -2, -3], $marks->fetchAll(PDO::FETCH_COLUMN));
	}

	public function testAMarkIsSeenPastTheSnapshotOfMySql(): void
	{
		$server = Server::fresh('mysql');
		[$reader, $writer] = [$server->connect(), $server->connect()];
		// With strict snapshots, MariaDB's default since 11.6.2, the insertion is a conflict.
		$reader->exec('SET @unused = 0 /*M!110602 , innodb_snapshot_isolation = OFF */');
		$reader->beginTransaction();
		$reader->query('SELECT * FROM redislock_fences')->fetchAll();
		$row = new IdRow('id', null);
		$row->insert(self::raw($writer));
		$row->mark(self::raw($writer), Unfinished::Failed);
		$this->assertFalse($row->insert(self::raw($reader)));
		$this->assertSame(Unfinished::Failed, $row->read(self::raw($reader))?->unfinished);
		$reader->rollBack();
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAMissingTableNamesTheRemedy(string $driver): void
	{
		$pdo = Server::fresh($driver)->connect();
		$this->expectExceptionObject(new CannotFenceException('The table absent is missing: create it'));
		(new IdRow('id', null))->insert(new RawConnection($pdo, 'absent', 'create it'));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAShutdownFunctionWritesAfterExitInTheCallback(string $driver): void
	{
		foreach ([0 => 10, 1 => 110] as $isNested => $value) {
			$server = Server::fresh($driver);
			$command = [PHP_BINARY, __DIR__ . '/../Support/once_exits.php', $server->dsn, (string) $isNested];
			$this->assertSame(3, proc_close(proc_open($command, [], $pipes)));
			$pdo = $server->connect();
			$this->assertSame($value, $pdo->query('SELECT value FROM writes WHERE id = 1')->fetchColumn());
			$this->assertTrue((new FenceGuard($pdo))->once('a', 1, 'id', static fn () => null));
		}
	}

	private static function raw(PDO $pdo): RawConnection
	{
		return new RawConnection($pdo, FenceGuard::DEFAULT_TABLE, '');
	}
}
