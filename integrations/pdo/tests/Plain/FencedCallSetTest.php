<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Plain;

use Illuminate\Support\Collection;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Plain\LockRows;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Table\RawConnection;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;
use RedisLock\Pdo\Tests\Support\Server;
use ValueError;

/** The plain call claims and checks all its locks together. */
final class FencedCallSetTest extends FencedCallTestCase
{
	#[DataProviderExternal(Server::class, 'all')]
	public function testAHundredLocksNeedNoMoreStatementsThanOne(string $driver): void
	{
		$this->open($driver);
		$pdo = new class ($this->server->dsn) extends PDO {
			public int $statements = 0;

			public function exec(string $statement): int|false
			{
				$this->statements += substr_count($statement, ';') + 1;
				return parent::exec($statement);
			}
		};
		$fenced = new Fenced($pdo, $this->redis->client());
		$counts = [];
		foreach ([1, 1, 100, 100] as $locks) {
			$pdo->statements = 0;
			$fenced->run(array_map(strval(...), range(1, $locks)), fn () => $this->add(1, $pdo));
			$counts[] = $pdo->statements;
		}
		$this->assertSame([$counts[1], $counts[1]], array_slice($counts, 2));
		$this->assertSame(4, $this->stored());
		$this->assertSame(100, $pdo->query('SELECT COUNT(*) FROM redislock_fences WHERE fence > 0')->fetchColumn());
	}

	public function testItRefusesEndlessAndRepeatedNames(): void
	{
		$this->open('sqlite');
		$names = function (): iterable {
			yield from array_map(strval(...), range(1, 101));
			$this->fail('It has read on');
		};
		$this->assertThrows(ValueError::class, '100', fn () => $this->fenced->run($names(), $this->fail(...)));
		// The manual's transfer relies on this.
		$this->assertThrows(ValueError::class, 'twice', fn () => $this->fenced->run(['a', 'a'], $this->fail(...)));
	}

	public function testACollectionIsAListOfNamesAndNotItsJson(): void
	{
		$this->open('sqlite');
		$client = $this->redis->client();
		$isBusy = fn (string $name): bool => ($lock = $client->lock($name))->acquire() === null || !$lock->release();
		$check = fn () => $this->assertSame([true, true, false], array_map($isBusy, ['a', 'b', 'c']));
		$names = new Collection([3 => 'b', 'x' => 'a']);
		// A call by PHP itself converts its arguments, as a file without strict_types does.
		array_map($this->fenced->run(...), [$names], [$check]);
		array_map($this->fenced->each(...), [$names], [[1]], [$check]);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testOneNewerTokenRefusesTheClaimAndLeavesTheOtherRows(string $driver): void
	{
		$this->open($driver);
		(new FenceGuard($this->pdo))->claim('b', FenceGuard::MAX_FENCE);
		$call = fn () => $this->fenced->run(['c', 'b', 'a'], $this->fail(...));
		$this->assertThrows(StaleFenceException::class, '"b"', $call);
		$this->assertSame(1, $this->pdo->query('SELECT COUNT(*) FROM redislock_fences WHERE fence > 0')->fetchColumn());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testTheFloorRefusesTheSmallestToken(string $driver): void
	{
		$this->open($driver);
		$this->pdo->exec('UPDATE redislock_fences SET fence = 7');
		$raw = new RawConnection($this->pdo, 'redislock_fences', 'create it');
		$claim = static fn () => (new LockRows($raw, [new Claim('a', 9), new Claim('b', 6)]))->claim(chains: false);
		$this->assertThrows(StaleFenceException::class, '"b"', $claim);
	}

	#[DataProvider('serversThatRefuseCommits')]
	public function testARowThatIsGoneRefusesTheCommit(string $driver): void
	{
		$this->open($driver);
		$delete = fn () => $this->server->connect()->exec("DELETE FROM redislock_fences WHERE resource = 'b'");
		$call = fn () => $this->fenced->run(['a', 'b', 'c'], fn () => $this->add(between: $delete));
		$this->assertThrows(StaleFenceException::class, '"b"', $call);
		$this->assertSame(0, $this->stored());
	}

	public function testMySqlLocksNoOtherRowOrGapOfASmallTable(): void
	{
		$this->open('mysql', [PDO::ATTR_PERSISTENT => 'set']);
		$other = $this->server->connect();
		$other->exec('SET innodb_lock_wait_timeout = 1');
		$rival = new Fenced($other, $this->redis->client());
		$rival->run('m', static fn () => null);
		$names = [...range('b', 'l'), ...range('n', 'y')];
		$this->fenced->run($names, fn () => $rival->run(['a', 'bb', 'm', 'z'], fn () => $this->add(1, $other)));
		$this->assertSame(1, $this->stored());
	}

	/** The names are in the order of their bytes, which is neither that of numbers nor that of a collation. */
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testItLocksTheRowsInTheOrderOfAllOtherHolders(string $driver): void
	{
		$this->open($driver);
		$names = ['10', '9', 'B', 'a'];
		$this->fenced->run($names, static fn () => null);
		$blocker = $this->server->connect();
		$this->pdo->exec($driver === 'pgsql' ? "SET lock_timeout = '50ms'" : 'SET innodb_lock_wait_timeout = 1');
		$blocker->beginTransaction();
		$blocker->query("SELECT 1 FROM redislock_fences WHERE resource = '10' FOR UPDATE")->fetchAll();
		// The call fails at the first row that it reaches: with a timeout at "10", and with this error at any other.
		$overflow = 'UPDATE redislock_fences SET checks = ' . PHP_INT_MAX . ' WHERE resource = ?';
		foreach (array_slice($names, 1) as $name) {
			$this->pdo->prepare($overflow)->execute([$name]);
		}
		$call = fn () => $this->fenced->run(array_reverse($names), $this->fail(...));
		$this->assertThrows(PDOException::class, 'timeout', $call);
		$blocker->rollBack();
	}
}
