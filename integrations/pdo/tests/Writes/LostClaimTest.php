<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use PDO;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;

/** A job reconnects. After a failover, the table may have its predecessor's claim instead of its own. */
final class LostClaimTest extends TestCase
{
	use Failures;

	private const READ = 'SELECT value FROM writes WHERE id = 1';

	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	private Server $server;

	private PDO $other;

	protected function tearDown(): void
	{
		unset($this->other);
		gc_collect_cycles();
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAJobWhoseClaimIsGoneIsRefusedHoweverItGoesOn(string $driver): void
	{
		$job = $this->start($driver);
		$job->run(self::READ);
		$ways = [
			fn () => $job->run(self::READ),
			fn () => $job->run(self::WRITE),
			fn () => $job->transaction(self::WRITE),
			fn () => [$job->pdo->beginTransaction(), $job->run(self::WRITE)],
		];
		$losses = ['UPDATE redislock_fences SET fence = 4 WHERE fence = 5', 'DELETE FROM redislock_fences'];
		foreach ($losses as $loss) {
			$this->other->exec($loss);
			$job->reconnect($this->server->connect());
			foreach ($ways as $way) {
				$this->assertFails(StaleFenceException::class, 'recorded is missing', $way);
			}
			$job->pdo->commit();
		}
		$this->assertNotNull($job->claim->refusal);
		$this->assertEquals(1, (new Job($job->pdo, 6))->run(self::WRITE, self::READ), 'its retry');
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAJobWhoseClaimIsThereGoesOn(string $driver): void
	{
		$job = $this->start($driver, (time() - 2 * 86400) * 1_000_000);
		$job->run(self::WRITE);
		(new FenceGuard($this->other))->claim('old', (time() - 90 * 86400) * 1_000_000);
		$this->assertSame(1, (new CleanUp($this->other))->run());
		$job->reconnect($this->server->connect());
		$this->assertEquals(2, $job->transaction(self::WRITE, self::READ));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAClaimThatItsCallerHasRolledBackIsNotLost(string $driver): void
	{
		$job = $this->start($driver);
		$job->pdo->beginTransaction();
		$job->run(self::WRITE);
		$job->fenced->rollBack($job->pdo->rollBack(...));
		$job->reconnect($this->server->connect());
		$this->assertEquals(1, $job->run(self::WRITE, self::READ));
	}

	/** As another tenant's server, whose database has the same name. The framework packages of 1.3 give no address. */
	#[TestWith(['one', 'another'])]
	#[TestWith([null, null])]
	public function testAnotherServerHasNeverHadTheClaim(?string $first, ?string $second): void
	{
		$job = $this->start('pgsql');
		$job->reconnect($this->server->connect(), $first);
		$job->run(self::WRITE);
		$this->other->exec('DELETE FROM redislock_fences');
		$job->reconnect($this->server->connect(), $second);
		$this->assertEquals(2, $job->run(self::WRITE, self::READ));
	}

	#[TestWith(['pgsql', 'SET search_path TO tenant', 'SET search_path TO public', ' CASCADE'])]
	#[TestWith(['mysql', 'USE tenant', 'USE redislock', ''])]
	public function testNorHasAnotherSchema(string $driver, string $enter, string $leave, string $cascade): void
	{
		$job = $this->start($driver);
		$this->other->exec('CREATE SCHEMA tenant');
		try {
			Schema::create($this->other, 'tenant.redislock_fences');
			$job->run('SELECT 1', $enter, 'SELECT 1');

			// A connector chooses the tenant, with the same settings.
			$job = new Job($this->server->connect(), 6);
			$job->run('SELECT 1');
			$job->reconnect($this->server->connect());
			$job->pdo->exec($enter);
			$job->run('SELECT 1');

			// The worker switches between two jobs, and the second job switches back.
			$job = new Job($this->server->connect(), 7);
			$job->run('SELECT 1');
			$job->pdo->exec($enter);
			$next = new Job($job->pdo, 8);
			$next->fenced = $job->fenced;
			$this->assertEquals(1, $next->run('SELECT 1', $leave, self::WRITE, self::READ));

			// The application returns to its tenant after a reconnect, and that tenant has lost the claim.
			$job = new Job($this->server->connect(), 9);
			$job->run($enter, 'SELECT 1');
			$this->other->exec('DELETE FROM tenant.redislock_fences');
			$job->reconnect($this->server->connect());
			$this->assertFails(StaleFenceException::class, 'holder recorded', fn () => $job->run($enter, 'SELECT 1'));
		} finally {
			$this->other->exec("DROP SCHEMA tenant$cascade");
		}
	}

	private function start(string $driver, int $fence = 5): Job
	{
		$this->server = Server::fresh($driver);
		$this->other = $this->server->connect();
		return new Job($this->server->connect(), $fence);
	}
}
