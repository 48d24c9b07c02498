<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Plain;

use Illuminate\Database\PostgresConnection;
use PDO;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;
use RedisLock\Pdo\Tests\Support\Pgpool;

/** The plain call behind a proxy that sends reads to a replica, which lacks the 100 that the previous holder added. */
final class FencedCallReplicaTest extends FencedCallTestCase
{
	private static Pgpool $pool;

	public static function setUpBeforeClass(): void
	{
		self::$pool = new Pgpool();
		self::$pool->run();
	}

	public static function tearDownAfterClass(): void
	{
		self::$pool->stop();
	}

	protected function setUp(): void
	{
		$this->open('pgsql');
		self::$pool->pause($this->pdo);
		$this->fenced->run('a', fn () => $this->add(100));
	}

	/** A wait inside the transaction would make its snapshot at REPEATABLE READ, and never see the claim. */
	#[TestWith([false, 'read committed', 'a'])]
	#[TestWith([false, 'repeatable read', ['b', 'a']])]
	#[TestWith([true, 'read committed', ['b', 'a']])]
	#[TestWith([true, 'repeatable read', 'a'])]
	public function testTheCallbackReadsWhatThePreviousHolderWrote(bool $hasLayer, string $level, mixed $names): void
	{
		$pdo = self::$pool->connectWhileBehind();
		$pdo->exec("SET default_transaction_isolation = '$level'");
		$this->assertSame(0, $pdo->query('SELECT value FROM writes WHERE id = 1')->fetchColumn());
		$connection = $hasLayer ? new PostgresConnection($pdo) : $pdo;

		Fenced::on($connection, $this->redis->client())->run($names, function () use ($pdo): void {
			// Pgpool-II reads from the primary once a transaction has written, but forgets that after this rollback.
			$pdo->exec('SAVEPOINT s');
			$pdo->exec('ROLLBACK TO s');
			$this->add(1, $pdo);
		});

		$this->assertSame(101, $this->stored());
		$open = "SELECT COUNT(*) FROM pg_stat_activity WHERE state LIKE 'idle in transaction%'";
		$this->assertSame(0, self::$pool->standby->query($open)->fetchColumn());
	}

	public function testAStaleCallIsRejectedBeforeTheReplicaKnowsItsSuccessor(): void
	{
		$pdo = self::$pool->connectWhileBehind();
		$overtake = function (): void {
			self::$pool->pause($this->pdo);
			$this->takeOver();
		};
		$run = fn () => Fenced::on($pdo, $this->redis->client())->run('a', fn () => $this->add(1, $pdo, $overtake));
		$this->assertThrows(StaleFenceException::class, '', $run);
		$this->assertSame(200, $this->stored());
	}

	public function testAReplicaThatStaysBehindFailsTheCallBeforeItsCallbackButNotItsRetry(): void
	{
		$pdo = new PDO(self::$pool->dsn);
		$fenced = Fenced::on($pdo, $this->redis->client());
		$refused = fn () => $fenced->run('a', fn () => $this->fail('The callback has run'));
		$this->assertThrows(CannotFenceException::class, 'more than 5 s behind', $refused);
		self::$pool->resume();
		$fenced->run('a', fn () => $this->add(1, $pdo), wait: 0.0);
		$this->assertSame(101, $this->stored());
	}
}
