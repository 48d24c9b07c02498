<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Table;

use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\Dialect\TenantTag;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\FenceTable;

/** Tenants hold locks of the same name at once, and share its row with holders that have no tag, as those of 2.0. */
final class TenantsTest extends TestCase
{
	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	/** A write is rejected exactly if a larger token is recorded, unless the two holders are different tenants. */
	#[DataProviderExternal(Server::class, 'all')]
	public function testAnyOrderOfHoldersAndWrites(string $driver): void
	{
		$server = Server::fresh($driver);
		$pdo = $server->connect();
		$random = new Randomizer(new Mt19937(1));
		$outcomes = ['passed another tenant' => 0, 'rejected' => 0];
		for ($round = 0; $round < 25; $round++) {
			$pdo->exec('DELETE FROM redislock_fences WHERE fence > 0');
			$pdo->exec('UPDATE writes SET value = 0');
			$tenant = static fn (): ?string => ['a:', 'a:', 'b:', 'b:', 'c:', null][$random->getInt(0, 5)];
			$now = time() * 1_000_000;
			$jobs = array_map(static fn (int $i): Job => new Job($pdo, $now + $i, $tenant()), range(1, 6));
			[$recorded, $story, $writes] = [[], '', 0];
			for ($step = 0; $step < 12; $step++) {
				$job = $jobs[min(5, $random->getInt(0, intdiv($step, 2) + 1))];
				$own = $job->claim;
				$larger = array_filter($recorded, static fn (Job $other): bool => $other->claim->fence > $own->fence);
				$isRival = static fn (Job $other): bool =>
					$own->tenant === null || in_array($other->claim->tenant, [null, $own->tenant], true);
				$way = $random->getInt(0, 2);
				$story .= " $own->tenant" . $own->fence % 10 . "/$way";
				$hasWritten = $this->write($job, $way);
				$this->assertSame(array_filter($larger, $isRival) === [], $hasWritten, $story);
				if ($hasWritten) {
					$recorded[] = $job;
					$writes++;
				}
				$outcomes[$hasWritten ? 'passed another tenant' : 'rejected'] += (int) ($larger !== []);
			}
			$this->assertSame($writes, $pdo->query('SELECT value FROM writes WHERE id = 1')->fetchAll()[0][0], $story);
		}
		$this->assertGreaterThan(20, min($outcomes));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testFenceGuardAndATenantRejectEachOther(string $driver): void
	{
		$server = Server::fresh($driver);
		$guard = new FenceGuard($server->connect());
		$job = new Job($server->connect(), 5, 'a:');
		$job->run(self::WRITE);
		try {
			$guard->claim('a', 4);
			$this->fail('the older token has passed');
		} catch (StaleFenceException $stale) {
			$this->assertSame(5, $stale->largest);
		}
		$guard->claim('a', 6);
		(new Job($server->connect(), 7, 'b:'))->run(self::WRITE);
		$this->expectExceptionObject(new StaleFenceException('a', 5, 6));
		$job->run(self::WRITE);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testALocksNameCannotImitateATenantsRow(string $driver): void
	{
		$server = Server::fresh($driver);
		$job = new Job($server->connect(), 5, 'a:');
		$job->run(self::WRITE);
		(new Job($server->connect(), 6, 'b:'))->run(self::WRITE);
		$pdo = $server->connect();
		$guard = new FenceGuard($pdo);
		$table = new FenceTable($pdo, FenceGuard::DEFAULT_TABLE, '');
		foreach ([TenantTag::NONE, $job->claim->tag] as $tag) {
			$name = TenantTag::rowsOf('a') . $tag;
			$guard->claim($name, 7);
			$table->claim([new Claim($name, 8)], thenBegin: false);
			$table->claim([new Claim($name, 9, tenant: 'b:')], thenBegin: false);
		}
		$this->assertTrue($this->write($job, 0));
		$this->expectExceptionObject(new StaleFenceException($name, 8, 9));
		$guard->claim($name, 8);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testACleanUpLetsNoStaleTenantBackIn(string $driver): void
	{
		$server = Server::fresh($driver);
		$old = (time() - 7200) * 1_000_000;
		(new Job($server->connect(), $old + 1, 'a:'))->run(self::WRITE);
		(new Job($server->connect(), time() * 1_000_000, 'b:'))->run(self::WRITE);
		$this->assertSame(1, (new CleanUp($server->connect()))->run(3600));
		foreach ([0, 1, 2] as $way) {
			$this->assertFalse($this->write(new Job($server->connect(), $old, 'a:'), $way));
		}
	}

	#[TestWith(['pgsql', "SET lock_timeout = '1ms'"])]
	#[TestWith(['mysql', 'SET innodb_lock_wait_timeout = 1'])]
	public function testASuccessorWaitsForACommitWhileAnotherTenantHasTheRow(string $driver, string $limit): void
	{
		$server = Server::fresh($driver);
		$job = new Job($server->connect(), 5, 'a:');
		$job->run(self::WRITE);
		(new Job($server->connect(), 7, 'b:'))->run(self::WRITE);
		$job->pdo->beginTransaction();
		$job->run(self::WRITE);
		$job->fenced->checkEarly();
		$successor = new Job($server->connect(), 6, 'a:');
		$successor->pdo->exec($limit);
		try {
			$this->expectException(PDOException::class);
			$this->expectExceptionMessage('timeout');
			$successor->run('SELECT value FROM writes');
		} finally {
			$job->pdo->rollBack();
		}
	}

	public function testOnMySqlTheCheckLocksNoOtherRowAndNoGap(): void
	{
		$server = Server::fresh('mysql');
		$job = new Job($server->connect(), 5, 'a:');
		$job->run(self::WRITE);
		$job->pdo->beginTransaction();
		$job->run(self::WRITE);
		$job->fenced->checkEarly();
		$other = $server->connect();
		$other->exec('SET innodb_lock_wait_timeout = 1');
		try {
			$this->assertSame(1, $other->exec("UPDATE redislock_fences SET fence = 1 WHERE resource = ''"));
			$this->assertSame(2, $other->exec("INSERT INTO redislock_fences VALUES ('0', 1, 1), ('~', 1, 1)"));
		} finally {
			$job->pdo->rollBack();
		}
	}

	public function testOnMySqlALimitOfZeroRowsHidesNoSuccessor(): void
	{
		$server = Server::fresh('mysql');
		(new Job($server->connect(), time() * 1_000_000 + 1, 'a:'))->run(self::WRITE);
		$job = new Job($server->connect(), time() * 1_000_000 - 1_000_000, 'a:');
		$job->pdo->exec('SET sql_select_limit = 0');
		$this->assertFalse($this->write($job, way: 2));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAConnectionOnlySendsTheLongFormOnceItHasMetAnotherTenant(string $driver): void
	{
		$pdo = new class (Server::fresh($driver)->dsn) extends PDO {
			/** @var list<string> */
			public array $forms = [];

			public function exec(string $statement): int|false
			{
				if (str_contains($statement, 'redislock_fences')) {
					$this->forms[] = str_contains($statement, bin2hex(TenantTag::rowsOf('a'))) ? 'long' : 'short';
				}
				return parent::exec($statement);
			}
		};
		$table = new FenceTable($pdo, 'redislock_fences', 'create it');
		$claim = static function (int $fence, string $tenant) use ($pdo, $table): array {
			$pdo->forms = [];
			$table->claim([new Claim('a', $fence, tenant: $tenant)], thenBegin: false);
			$query = 'SELECT fence, checks FROM redislock_fences WHERE fence > 0 ORDER BY fence DESC';
			return [$pdo->forms, $pdo->query($query)->fetchAll(PDO::FETCH_NUM)];
		};
		[$a, $b, $count] = [TenantTag::of('a:'), TenantTag::of('b:'), 1 << 40];
		$this->assertSame([['short'], [[1, $a]]], $claim(1, 'a:'));
		$this->assertSame([['short'], [[2, $a + $count]]], $claim(2, 'a:'));
		$this->assertSame([['short'], [[2, $a + $count]]], $claim(2, 'a:'));
		$pdo->forms = [];
		$table->autocommit([new Claim('a', 2, tenant: 'a:')], static fn () => $pdo->exec(self::WRITE));
		$this->assertSame([$driver === 'pgsql' ? 'long' : 'short'], $pdo->forms);
		$b += $driver === 'mysql' ? $count : 0;
		$this->assertSame([['short', 'long'], [[3, $b + 2 * $count], [2, 1]]], $claim(3, 'b:'));
		$this->assertSame([['long'], [[4, $b + 3 * $count], [2, 1]]], $claim(4, 'b:'));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAnotherTenantCausesNoWarning(string $driver): void
	{
		$server = Server::fresh($driver);
		$warns = [PDO::ATTR_ERRMODE => PDO::ERRMODE_WARNING];
		[$first, $second] = [new Job($server->connect($warns), 5, 'a:'), new Job($server->connect($warns), 7, 'b:')];
		$warnings = [];
		set_error_handler(static function (int $level, string $message) use (&$warnings): bool {
			if (($level & error_reporting()) !== 0) {
				$warnings[] = $message;
			}
			return true;
		});
		$reporting = error_reporting(E_ALL);
		try {
			array_map(static fn (Job $job) => $job->run(self::WRITE), [$first, $second, $first]);
		} finally {
			error_reporting($reporting);
			restore_error_handler();
		}
		$this->assertSame([[], 3], [$warnings, $second->run('SELECT value FROM writes WHERE id = 1')]);
	}

	public function testOnMySqlAnotherTenantLeavesTheNextTransactionItsIsolationLevel(): void
	{
		$server = Server::fresh('mysql');
		(new Job($server->connect(), 5, 'a:'))->run(self::WRITE);
		$pdo = $server->connect();
		$table = new FenceTable($pdo, 'redislock_fences', 'create it');
		$table->raw->route();
		$pdo->exec('SET TRANSACTION ISOLATION LEVEL READ COMMITTED');
		$table->claim([new Claim('a', 7, tenant: 'b:')], thenBegin: true);
		$read = static fn (): int => $pdo->query('SELECT value FROM writes WHERE id = 1')->fetchAll()[0][0];
		try {
			$before = $read();
			$server->connect()->exec(self::WRITE);
			$this->assertSame([1, 2], [$before, $read()]);
		} finally {
			$pdo->rollBack();
		}
	}

	/** @param int $way 0: without a transaction, 1: in the job's own, 2: in its caller's */
	private function write(Job $job, int $way): bool
	{
		try {
			if ($way === 2) {
				$job->pdo->beginTransaction();
			}
			if ($way === 1) {
				$job->transaction(self::WRITE);
			} else {
				$job->run(self::WRITE);
			}
			return $way !== 2 || $job->fenced->commit($job->pdo->commit(...));
		} catch (StaleFenceException) {
			if ($job->pdo->inTransaction()) {
				$job->fenced->rollBack($job->pdo->rollBack(...));
			}
			return false;
		}
	}
}
