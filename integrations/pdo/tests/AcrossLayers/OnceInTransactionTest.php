<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\AcrossLayers;

use Closure;
use DomainException;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\Tests\Support\Server;
use Throwable;

/** A caller that catches its callback's own exception goes on, so it must then still have its transaction. */
final class OnceInTransactionTest extends TestCase
{
	#[DataProviderExternal(Server::class, 'all')]
	public function testTheCallbacksExceptionDoesNotHideTheEndOfTheTransaction(string $driver): void
	{
		$pdo = Server::fresh($driver)->connect();
		$own = new DomainException();
		$this->assertSame($own, $this->failure($pdo, static fn () => throw $own));
		$pdo->exec('COMMIT');

		$problem = $this->failure($pdo, static fn () => [$pdo->exec('ROLLBACK'), throw $own]);
		$this->assertInstanceOf(NotInTransactionException::class, $problem);
		$this->assertSame($own, $problem->getPrevious());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testADatabaseErrorThatEndsTheTransactionPassesUnchanged(string $driver): void
	{
		$pdo = Server::fresh($driver)->connect();
		$deadlock = new PDOException();
		$this->assertSame($deadlock, $this->failure($pdo, static fn () => [$pdo->exec('ROLLBACK'), throw $deadlock]));
	}

	/** A caller that expects the callback's error would otherwise commit the ID with only a part of the writes. */
	public function testADatabaseErrorDoesNotHideThatTheCallbacksWritesRemain(): void
	{
		$pdo = Server::fresh('mysql')->connect();
		$expected = new PDOException();
		$problem = $this->failure($pdo, static function () use ($pdo, $expected, &$unread): void {
			$pdo->exec('UPDATE writes SET value = 1 WHERE id = 1');
			// The second result keeps the connection busy, so once() cannot roll back to its savepoint.
			$unread = $pdo->query('SELECT 1; SELECT 2');
			throw $expected;
		});
		$unread->closeCursor();
		$value = $pdo->query('SELECT value FROM writes WHERE id = 1')->fetchColumn();
		$pdo->exec('ROLLBACK');
		$this->assertSame([1, $expected], [$value, $problem->getPrevious()]);
	}

	private function failure(PDO $pdo, Closure $callback): Throwable
	{
		$pdo->exec('BEGIN');
		try {
			(new FenceGuard($pdo))->once('a', 1, 'id', $callback);
		} catch (Throwable $problem) {
			return $problem;
		}
		$this->fail('once() has returned');
	}
}
