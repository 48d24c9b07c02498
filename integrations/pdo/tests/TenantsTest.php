<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests;

use PDOException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;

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
