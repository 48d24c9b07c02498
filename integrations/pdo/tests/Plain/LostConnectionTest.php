<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Plain;

use DomainException;
use LogicException;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Server;

/** A plain worker only exits after a PDOException, but PDO can report a transaction on a lost connection. */
final class LostConnectionTest extends TestCase
{
	use Failures;

	#[TestWith(['pgsql', 'connection', PDO::ERRMODE_EXCEPTION])]
	#[TestWith(['pgsql', 'connection', PDO::ERRMODE_SILENT])]
	#[TestWith(['mysql', 'gone away', PDO::ERRMODE_EXCEPTION])]
	#[TestWith(['mysql', 'gone away', PDO::ERRMODE_SILENT])]
	public function testEveryCallReportsALossThatOnlyARollbackHasSeen(string $driver, string $words, int $mode): void
	{
		$server = Server::fresh($driver);
		$pdo = $server->connect();
		$pdo->setAttribute(PDO::ATTR_ERRMODE, $mode);
		$guard = new FenceGuard($pdo);
		$fail = static function () use ($server, $pdo): void {
			self::endSession($server, $pdo);
			throw new DomainException('The gateway has timed out');
		};
		$this->assertFails(DomainException::class, 'gateway', static fn () => $guard->once('a', 5, 'x', $fail));
		$calls = [
			static fn () => $guard->claim('a', 6),
			static fn () => $guard->check('a', 6),
			static fn () => $guard->checkAll(['a' => 6]),
			fn () => $guard->once('a', 6, 'y', $this->fail(...)),
			static fn () => (new CleanUp($pdo))->run(),
			static fn () => Schema::create($pdo),
		];
		foreach ([...$calls, ...$calls] as $call) {
			$this->assertFails(PDOException::class, $words, $call);
		}
	}

	public function testClaimReportsALossThatOnlyAStatementsDestructorHasSeen(): void
	{
		$server = Server::fresh('pgsql');
		$pdo = $server->connect();
		$statement = $pdo->query('SELECT value FROM writes');
		self::endSession($server, $pdo);
		unset($statement);
		$this->assertFails(PDOException::class, 'connection', static fn () => (new FenceGuard($pdo))->claim('a', 5));
	}

	public function testAFailedTransactionIsNoLoss(): void
	{
		$pdo = Server::fresh('pgsql')->connect();
		$pdo->beginTransaction();
		$this->assertFails(PDOException::class, 'zero', static fn () => $pdo->exec('SELECT 1 / 0'));
		$this->assertFails(LogicException::class, 'check()', static fn () => (new FenceGuard($pdo))->claim('a', 5));
	}

	public function testAnUnreadResultIsNoLoss(): void
	{
		$pdo = Server::fresh('mysql')->connect();
		$pdo->beginTransaction();
		$statement = $pdo->query('SELECT 1; SELECT 2');
		$this->assertFails(LogicException::class, 'check()', static fn () => (new FenceGuard($pdo))->claim('a', 5));
		$this->assertTrue($statement->nextRowset());
	}

	private static function endSession(Server $server, PDO $pdo): void
	{
		if ($server->driver === 'pgsql') {
			$pid = $pdo->query('SELECT pg_backend_pid()')->fetchColumn();
			$server->connect()->exec("SELECT pg_terminate_backend($pid, 20000)");
		} else {
			$server->connect()->exec('KILL ' . $pdo->query('SELECT CONNECTION_ID()')->fetchColumn());
		}
	}
}
