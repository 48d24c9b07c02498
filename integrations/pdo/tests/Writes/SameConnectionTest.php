<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;

/** Several holders of one lock inside one transaction, as in an application's test. */
final class SameConnectionTest extends TestCase
{
	private const READ = 'SELECT value FROM writes WHERE id = 1';

	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	#[DataProviderExternal(Server::class, 'all')]
	public function testATakeoverRejectsTheEarlierHolderButNotItsRetry(string $driver): void
	{
		[$first, $second, $retry] = $this->holders($driver);
		$first->run(self::READ);
		$second->run(self::WRITE);
		try {
			$first->run(self::WRITE);
			$this->fail('the earlier holder has written');
		} catch (StaleFenceException $stale) {
			$this->assertSame($second->claim->fence, $stale->largest);
		}
		$this->assertEquals(2, $retry->run(self::WRITE, self::READ));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testHoldersThatTakeTurnsCommitTogether(string $driver): void
	{
		$jobs = $this->holders($driver);
		array_map(static fn (Job $job) => $job->run(self::WRITE), $jobs);
		$jobs[0]->fenced->commit($jobs[0]->pdo->commit(...));
		$this->assertEquals(3, $jobs[0]->pdo->query(self::READ)->fetchColumn());
	}

	/** @return list<Job> */
	private function holders(string $driver): array
	{
		$pdo = Server::fresh($driver)->connect();
		$pdo->beginTransaction();
		$jobs = array_map(static fn (int $turn) => new Job($pdo, time() * 1_000_000 + $turn), [1, 2, 3]);
		$jobs[1]->fenced = $jobs[2]->fenced = $jobs[0]->fenced;
		return $jobs;
	}
}
