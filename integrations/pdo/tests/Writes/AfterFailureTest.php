<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\FencedConnection;
use RedisLock\Pdo\Writes\FenceTable;
use RedisLock\Pdo\Writes\Scope;
use WeakReference;

/** Without a php.ini, the trace of an exception keeps the arguments of each call alive. */
final class AfterFailureTest extends TestCase
{
	private const WRITE = 'UPDATE writes SET value = 1 WHERE id = 1';

	private Scope $scope;

	protected function setUp(): void
	{
		ini_set('zend.exception_ignore_args', '0');
		$this->scope = Scope::open([new Claim('a', 5)], ['main']);
	}

	protected function tearDown(): void
	{
		ini_restore('zend.exception_ignore_args');
		if (isset($this->scope)) {
			$this->scope->close();
		}
	}

	/** Its transaction refers to the claim, the claim to its rejection, and that rejection's trace to the session. */
	#[TestWith(['pgsql', 'SET search_path = north'])]
	#[TestWith(['mysql', 'USE mysql'])]
	public function testARejectedSessionEndsWhenItsOwnerDropsIt(string $driver, string $checksEarly): void
	{
		$server = Server::fresh($driver);
		$pdo = $server->connect();
		$fenced = self::fence($pdo);
		try {
			foreach (['BEGIN', self::WRITE, $checksEarly] as $sql) {
				if ($sql === $checksEarly) {
					(new FenceGuard($server->connect()))->claim('a', 6);
				}
				$fenced->statement($sql, static fn () => $pdo->exec($sql));
			}
			$this->fail('the job was not rejected');
		} catch (StaleFenceException) {
			$this->assertTrue($pdo->inTransaction());
		}
		$session = WeakReference::create($pdo);
		$this->scope->close();
		unset($this->scope, $fenced, $pdo);
		gc_collect_cycles();
		$this->assertNull($session->get());
		$this->assertSame(1, $server->connect()->exec(self::WRITE));
	}

	public function testTheErrorOfACommitDoesNotKeepItsSessionOpen(): void
	{
		$pdo = Server::fresh('pgsql')->connect();
		$pdo->exec('ALTER TABLE writes ADD EXCLUDE (value WITH =) WHERE (value > 0) INITIALLY DEFERRED');
		$fenced = self::fence($pdo);
		$sql = 'UPDATE writes SET value = 1';
		try {
			$fenced->statement($sql, static fn () => $fenced->raw->pdo()->exec($sql));
			$this->fail('the write has committed');
		} catch (PDOException $kept) {
			$session = WeakReference::create($pdo);
			unset($pdo);
			$this->assertSame(['23P01', null], [$kept->getCode(), $session->get()]);
		}
	}

	public function testTheErrorOfACommitIsNotJudgedByAValueThatItQuotes(): void
	{
		$pdo = Server::fresh('pgsql')->connect();
		$pdo->exec('ALTER TABLE writes ADD note TEXT UNIQUE INITIALLY DEFERRED');
		$write = static fn () => $pdo->exec("UPDATE writes SET note = '[25P02] no such savepoint'");
		$this->expectExceptionCode('23505');
		(new FenceGuard($pdo))->once('a', 5, 'id', $write);
	}

	private static function fence(PDO $pdo): FencedConnection
	{
		return new FencedConnection(new FenceTable($pdo, 'redislock_fences', 'create it'), 'main', fn () => false);
	}
}
