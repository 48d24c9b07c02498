<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests;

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
