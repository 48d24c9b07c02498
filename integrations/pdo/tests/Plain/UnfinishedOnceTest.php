<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Plain;

use Doctrine\DBAL\DriverManager;
use Illuminate\Database\SQLiteConnection;
use LogicException;
use PDO;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Table\Unfinished;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\UnfinishedException;

/** FenceGuard::once() must not report work as done that has not run, or that may be unfinished. */
final class UnfinishedOnceTest extends TestCase
{
	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testAGeneratorDoesNotUseUpItsId(string $driver): void
	{
		$pdo = Server::fresh($driver)->connect();
		$guard = new FenceGuard($pdo);
		$generator = static fn () => yield $pdo->exec(self::WRITE);
		foreach ([$generator, static fn () => $generator()] as $callback) {
			try {
				$guard->once('a', 5, 'id', $callback);
				$this->fail('The generator was accepted');
			} catch (LogicException $problem) {
				$this->assertStringContainsString('Iterate over the generator', $problem->getMessage());
			}
		}
		$this->assertTrue($guard->once('a', 5, 'id', static function () use ($generator) {
			iterator_to_array($finished = $generator());
			return $finished;
		}));
		$this->assertSame(1, $pdo->query('SELECT value FROM writes WHERE id = 1')->fetchColumn());
	}

	public function testACallbackMayReturnACursor(): void
	{
		$pdo = Server::fresh('sqlite')->connect();
		$guard = new FenceGuard($pdo);
		$doctrine = DriverManager::getConnection(['driver' => 'pdo_sqlite', 'memory' => true]);
		$cursors = [
			'PDO' => static fn () => $pdo->query('SELECT 1'),
			'Laravel' => static fn () => (new SQLiteConnection($pdo))->cursor('SELECT 1'),
			'Doctrine' => static fn () => $doctrine->iterateAssociative('SELECT 1'),
		];
		foreach ($cursors as $id => $callback) {
			$this->assertTrue($guard->once('a', 5, $id, $callback));
			$this->assertFalse($guard->once('a', 5, $id, $callback));
		}
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testAFlaggedIdThrows(string $driver): void
	{
		$pdo = Server::fresh($driver)->connect();
		$guard = new FenceGuard($pdo);
		$guard->once('a', 5, 'id', static fn () => null);
		$again = fn () => $guard->once('a', 5, 'id', fn () => $this->fail('The callback ran twice'));
		foreach (Unfinished::STORED as $flag) {
			self::flag($pdo, $flag->value);
			try {
				$again();
				$this->fail("The flag $flag->name was ignored");
			} catch (UnfinishedException $problem) {
				$this->assertStringContainsString($flag->cause(), $problem->getMessage());
				$this->assertFalse($pdo->inTransaction());
			}
		}
		// The stored flag of a callback that wrote and then called release().
		self::flag($pdo, -4);
		$this->assertFalse($again());
	}

	public function testOnMySqlAnOldSnapshotHidesNoFlag(): void
	{
		$server = Server::fresh('mysql');
		$pdo = $server->connect();
		$other = $server->connect();
		// With this setting, MariaDB refuses the ID's row itself.
		$pdo->exec('SET @unused = 0 /*M!110602 , innodb_snapshot_isolation = OFF */');
		$pdo->beginTransaction();
		$pdo->query('SELECT * FROM writes')->fetchAll();
		(new FenceGuard($other))->once('b', 5, 'id', static fn () => null);
		self::flag($other, Unfinished::Failed->value);
		$this->expectException(UnfinishedException::class);
		try {
			(new FenceGuard($pdo))->once('a', 5, 'id', static fn () => null);
		} finally {
			$pdo->rollBack();
		}
	}

	private static function flag(PDO $pdo, int $flag): void
	{
		$pdo->exec("UPDATE redislock_fences SET checks = $flag WHERE LENGTH(resource) > 64");
	}
}
