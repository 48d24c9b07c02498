<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;

/** A job opens a second connection to its database while the first is in a transaction. */
final class SecondConnectionTest extends TestCase
{
	use Failures;

	private const READ = 'SELECT value FROM writes WHERE id = 1';

	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	#[TestWith(['pgsql', false])]
	#[TestWith(['pgsql', true])]
	#[TestWith(['mysql', false])]
	public function testItDoesNotWaitForTheRowThatAnEarlyCheckHasLocked(string $driver, bool $byReadOnly): void
	{
		$server = Server::fresh($driver);
		$job = new Job($pdo = $server->connect(), 5);
		$job->run('BEGIN', self::WRITE);
		$first = $job->fenced;
		try {
			if ($byReadOnly) {
				$job->run('SET TRANSACTION READ ONLY');
			} else {
				$job->underFence($first->checkEarly(...));
			}
			$job->reconnect($server->connect());
			$job->pdo->exec($driver === 'pgsql' ? "SET lock_timeout = '10s'" : 'SET innodb_lock_wait_timeout = 10');
			$this->assertSame(0, $job->run(self::READ));
		} finally {
			$first->rollBack($pdo->rollBack(...));
		}
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testWithoutThatCheckItFindsASuccessor(string $driver): void
	{
		$server = Server::fresh($driver);
		$job = new Job($pdo = $server->connect(), 5);
		$job->run('BEGIN', self::WRITE);
		$first = $job->fenced;
		try {
			(new FenceGuard($server->connect()))->claim('a', 6);
			$job->reconnect($server->connect());
			$this->assertFails(StaleFenceException::class, 'token 6,', fn () => $job->run(self::READ));
		} finally {
			$first->rollBack($pdo->rollBack(...));
		}
	}
}
