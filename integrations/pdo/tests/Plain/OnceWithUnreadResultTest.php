<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Plain;

use DomainException;
use PDO;
use PDOException;
use PDOStatement;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Server;

/** MySQL accepts no ROLLBACK while a result is unread, so the transaction of FenceGuard::once() then stays open. */
final class OnceWithUnreadResultTest extends TestCase
{
	use Failures;

	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	private Server $server;

	private PDO $pdo;

	private PDOStatement $unread;

	protected function setUp(): void
	{
		$this->server = Server::fresh('mysql');
		$this->pdo = $this->server->connect();
		$this->unread = $this->pdo->prepare('SELECT 1; SELECT 2');
	}

	protected function tearDown(): void
	{
		unset($this->unread, $this->pdo);
		gc_collect_cycles();
	}

	#[TestWith([DomainException::class], 'mysql, the callback throws')]
	#[TestWith([PDOException::class], 'mysql, the callback returns')]
	public function testTheNextCallDoesNotJoinThatTransaction(string $failure): void
	{
		$this->leaveOpen($failure);
		$this->assertFails(PDOException::class, '2014', $this->retry(...));
		$this->unread->closeCursor();
		$this->assertFails(CannotFenceException::class, 'closeCursor()', $this->retry(...));
		$this->assertSame([true, false, 1], [$this->retry(), $this->retry(), $this->committed()]);
	}

	/** A worker claims before it calls once(), so it would never reach the call that ends that transaction. */
	public function testOnMysqlTheNextClaimEndsThatTransaction(): void
	{
		$this->leaveOpen(DomainException::class);
		$claim = fn () => (new FenceGuard($this->pdo))->claim('a', 5);
		$this->assertFails(PDOException::class, '2014', $claim);
		$this->unread->closeCursor();
		$this->assertFails(CannotFenceException::class, 'closeCursor()', $claim);
		$claim();
		$this->assertSame([true, 1], [$this->retry(), $this->committed()]);
	}

	#[TestWith([PDO::ERRMODE_EXCEPTION], 'mysql, exceptions')]
	#[TestWith([PDO::ERRMODE_WARNING], 'mysql, warnings')]
	public function testACallerThatHasRolledItBackKeepsItsNextTransaction(int $mode): void
	{
		$this->leaveOpen(DomainException::class);
		$this->unread->closeCursor();
		$this->pdo->rollBack();
		$this->pdo->setAttribute(PDO::ATTR_ERRMODE, $mode);
		$this->pdo->beginTransaction();
		$this->pdo->exec(self::WRITE);
		$this->assertTrue((new FenceGuard($this->pdo))->once('a', 5, 'outer', $this->retry(...)));
		$this->pdo->commit();
		$this->assertSame(2, $this->committed());
	}

	private function leaveOpen(string $failure): void
	{
		$callback = function () use ($failure): void {
			$this->pdo->exec(self::WRITE);
			$this->unread->execute();
			if ($failure === DomainException::class) {
				throw new DomainException();
			}
		};
		$this->assertFails($failure, '', fn () => (new FenceGuard($this->pdo))->once('a', 5, 'id', $callback));
	}

	private function retry(): bool
	{
		return (new FenceGuard($this->pdo))->once('a', 5, 'id', fn () => $this->pdo->exec(self::WRITE));
	}

	private function committed(): int
	{
		return $this->server->connect()->query('SELECT value FROM writes WHERE id = 1')->fetchColumn();
	}
}
