<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Plain;

use DomainException;
use LogicException;
use PDOException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use RedisLock\Client;
use RedisLock\FailureException;
use RedisLock\NotAcquiredException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;
use RedisLock\Pdo\Tests\Support\Locks;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\UnfinishedException;
use RedisLock\RedisLockError;
use ValueError;

/** Fenced with and without a rival. */
final class FencedCallTest extends FencedCallTestCase
{
	#[DataProviderExternal(Server::class, 'all')]
	public function testItCommitsOnReturnAndRollsBackOnAnException(string $driver): void
	{
		$this->open($driver);
		$this->assertSame(5, $this->fenced->run('a', function (): int {
			$this->assertTrue($this->redis->client()->inspect('a')['held']);
			$value = $this->add(5);
			$this->assertSame(0, $this->stored());
			return $value;
		}));
		$this->assertThrows(DomainException::class, 'no', fn () => $this->fenced->run('a', function (): void {
			$this->add();
			throw new DomainException('no');
		}));
		$this->assertUsableWith(5);
	}

	public function testWithoutAServerTheCallbackDoesNotRun(): void
	{
		$this->open('sqlite');
		$fenced = Fenced::on($this->pdo, new Client());
		$this->assertThrows(RedisLockError::class, 'No Redis server', fn () => $fenced->run('a', $this->add(...)));
		$this->assertUsableWith(0);
	}

	#[DataProvider('serversThatRefuseCommits')]
	public function testARivalWithAnyOfTheLocksIsNeitherBlockedNorOverwritten(string $driver): void
	{
		$this->open($driver);
		foreach (['a', '7'] as $name) {
			$work = fn () => $this->add(between: fn () => $this->takeOver($name));
			$run = fn () => $this->fenced->run(['a', '7'], $work);
			$this->assertThrows(StaleFenceException::class, "\"$name\"", $run);
		}
		$this->assertUsableWith(200);
	}

	#[DataProvider('serversThatRefuseCommits')]
	public function testItAndFenceGuardRejectEachOther(string $driver): void
	{
		$this->open($driver);
		$guard = new FenceGuard($this->server->connect());
		$lock = $this->redis->client()->lock('a');
		$old = $lock->acquire();
		$guard->claim('a', $old);
		$this->takeOver();
		$this->assertThrows(StaleFenceException::class, 'stale', fn () => $guard->claim('a', $old));

		$rival = function () use ($guard): void {
			$this->redis->connect()->must('FLUSHALL');
			$this->redis->client()->lock('a')->synchronized(fn (int $fence) => $guard->claim('a', $fence));
		};
		$work = fn () => $this->add(between: $rival);
		$this->assertThrows(StaleFenceException::class, 'stale', fn () => $this->fenced->run('a', $work));
		$this->assertUsableWith(100);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testALossWithoutARivalChangesNothing(string $driver): void
	{
		$this->open($driver, ttl: 1.0, renewFor: 0.0);
		foreach ([$this->awaitExpiry(...), $this->redis->restart(...), $this->redis->kill(...)] as $index => $loss) {
			$this->assertSame($index + 1, $this->fenced->run('a', fn () => $this->add(between: $loss)));
		}
		$this->assertSame(3, $this->stored());
		$never = fn () => $this->fail('The callback ran without a lock');
		$this->assertThrows(FailureException::class, '', fn () => $this->fenced->run('a', $never, wait: 0.0));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testARivalThatRecordsNoFencingTokenIsFoundInRedis(string $driver): void
	{
		$this->open($driver, ttl: 1.0, renewFor: 0.0);
		$work = fn () => $this->add(between: function (): void {
			$this->awaitExpiry();
			$this->redis->client()->lock('a')->synchronized(fn () => null);
		});
		$this->assertThrows(StaleFenceException::class, 'Redis has issued', fn () => $this->fenced->run('a', $work));
		$this->assertUsableWith(0);
	}

	/** The extension's thread renews it, and on the polyfill each() does. */
	public function testTheLockOutlastsItsTtl(): void
	{
		$this->open('sqlite', ttl: 2.0);
		$steps = function () {
			for ($end = microtime(true) + 2.5; microtime(true) < $end; usleep(20_000)) {
				yield $this->redis->client()->inspect('a')['held'];
			}
		};
		$this->fenced->each('a', $steps(), fn (bool $isHeld) => $this->assertTrue($isHeld));
		$this->assertUsableWith(0);
	}

	#[DataProvider('serversThatRefuseCommits')]
	public function testEachKeepsTheStepsBeforeATakeover(string $driver): void
	{
		$this->open($driver);
		$keys = [];
		$step = function (int $amount, string $key) use (&$keys): void {
			$keys[] = $key;
			$this->add($amount, between: $key === 'z' ? $this->takeOver(...) : null);
		};
		$import = fn () => $this->fenced->each('a', ['x' => 1, 'y' => 2, 'z' => 4, 'never' => 8], $step);
		$this->assertThrows(StaleFenceException::class, 'stale', $import);
		$this->assertSame(['x', 'y', 'z'], $keys);
		$this->assertUsableWith(103);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAGeneratorOfItemsReadsAndWritesInsideTheTransactions(string $driver): void
	{
		$this->open($driver);
		$this->fenced->each('a', [], fn () => $this->fail('There is no item'));
		$items = function () {
			foreach ([1, 2] as $item) {
				yield $item;
				$this->add(10);
			}
			throw new DomainException('broken file');
		};
		$import = fn () => $this->fenced->each('a', $items(), fn (int $amount) => $this->add($amount));
		$this->assertThrows(DomainException::class, 'broken file', $import);
		$this->assertUsableWith(23);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAnItemCommitsBeforeItsGeneratorGoesOnAndIsNeverRepeated(string $driver): void
	{
		$this->open($driver);
		$seen = [];
		$due = function () use (&$seen) {
			$done = $this->pdo->query('SELECT value FROM writes WHERE id = 2')->fetchAll()[0][0];
			foreach (array_slice([1, 2, 4], $done) as $amount) {
				yield $amount;
				$seen[] = $this->stored();
				$this->pdo->exec('UPDATE writes SET value = value + 1 WHERE id = 2');
			}
		};
		$pay = fn (int $amount) => $this->add($amount) > 3 ? throw new DomainException('declined') : null;
		$this->assertThrows(DomainException::class, 'declined', fn () => $this->fenced->each('a', $due(), $pay));
		$this->assertThrows(DomainException::class, 'declined', fn () => $this->fenced->each('a', $due(), $pay));
		$this->assertSame([1, 3], $seen);
		$this->assertUsableWith(3);
	}

	/** An import that empties its table first must not leave it empty if the file is refused. */
	#[DataProviderExternal(Server::class, 'all')]
	public function testTheStartOfAGeneratorIsRolledBackWithItsFirstItem(string $driver): void
	{
		$this->open($driver);
		$refuse = static fn () => throw new DomainException('wrong file');
		foreach ([[$refuse, fn () => 1], [fn () => 1, $refuse]] as [$read, $save]) {
			$items = (fn () => [$this->add(10), yield $read()])();
			$this->assertThrows(DomainException::class, 'wrong file', fn () => $this->fenced->each('a', $items, $save));
			$this->assertSame(0, $this->stored());
		}
		$this->fenced->each('a', (fn () => [$this->add(10), yield from []])(), $refuse);
		$this->assertUsableWith(10);
	}

	#[DataProvider('serversThatRefuseCommits')]
	public function testAGeneratorsWritesAreFencedAndItsOwnErrorIsReported(string $driver): void
	{
		$this->open($driver);
		if ($driver === 'mysql') {
			// As in newer versions of MariaDB, the rival then makes the generator's own statement fail.
			$this->pdo->exec('SET @unused = 0 /*M!101108 , innodb_snapshot_isolation = ON */');
		}
		$ends = [
			[StaleFenceException::class, 'stale', fn () => $this->add(between: $this->takeOver(...))],
			[NotInTransactionException::class, 'rolled back', fn () => [$this->add(), $this->pdo->exec('COMMIT')]],
			[PDOException::class, 'none', fn () => $this->pdo->exec('DELETE FROM none')],
		];
		foreach ($ends as [$class, $text, $end]) {
			$items = (static fn () => [yield 10, $end()])();
			$import = fn () => $this->fenced->each('a', $items, fn (int $amount) => $this->add($amount));
			$this->assertThrows($class, $text, $import);
		}
		$this->assertUsableWith(130);
	}

	public function testTheFakeLosesItsLockWithOrWithoutTheExtension(): void
	{
		$this->open('sqlite');
		$fake = Locks::fake();
		$work = fn () => [$this->add(), $fake->forceRelease('a'), $fake->advance(10.0)];
		$this->assertThrows(StaleFenceException::class, '', fn () => (new Fenced($this->pdo, $fake))->run('a', $work));
		$this->assertSame(0, $this->stored());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testOnceSharesItsIdsAndCommitsWithTheCall(string $driver): void
	{
		$this->open($driver);
		$once = fn (string $id) => $this->fenced->once($id, $this->add(...));
		$this->assertThrows(DomainException::class, '', fn () => $this->fenced->run('a', function () use ($once): void {
			$once('id');
			throw new DomainException();
		}));
		$this->assertSame([true, false], $this->fenced->run('a', fn () => [$once('id'), $once('id')]));
		$this->assertFalse($this->fenced->run('b', fn () => $once('id')));
		$this->assertFalse((new FenceGuard($this->pdo))->once('c', 5, 'id', $this->add(...)));

		$this->assertTrue($this->fenced->run('a', fn () => $once('payment:')));
		$duplicate = fn () => $this->fenced->run('a', fn () => $once('payment:'));
		$this->assertThrows(UnfinishedException::class, 'only a prefix', $duplicate);
		$this->assertUsableWith(2);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testMisuseIsRefusedBeforeAnythingIsStored(string $driver): void
	{
		$this->open($driver);
		$never = fn () => $this->fail('The callback has run');
		$run = fn (string|array $names, callable $callback) => fn () => $this->fenced->run($names, $callback, 0.0);
		$this->assertThrows(ValueError::class, '', $run('', $never));
		$this->assertThrows(ValueError::class, '', $run([], $never));
		$this->assertThrows(LogicException::class, 'generator', $run('a', fn () => yield $this->add()));
		$this->assertThrows(CannotFenceException::class, 'inside', fn () => $this->fenced->once('id', $never));
		$this->assertThrows(CannotFenceException::class, 'one call', $run('a', $run('b', $never)));
		$this->pdo->beginTransaction();
		$this->assertThrows(CannotFenceException::class, 'outside', $run('a', $never));
		$this->assertTrue($this->pdo->rollBack());
		$this->redis->client()->lock('a')->synchronized(
			fn () => $this->assertThrows(NotAcquiredException::class, '', $run('a', $never)),
		);
		$without = new Fenced($this->pdo, $this->redis->client(), table: 'missing');
		$this->assertThrows(CannotFenceException::class, 'Schema::create()', fn () => $without->run('a', $never));
		$this->assertUsableWith(0);
	}

	private function awaitExpiry(): void
	{
		while ($this->redis->client()->inspect('a')['held']) {
			usleep(20_000);
		}
	}
}
