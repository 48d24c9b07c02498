<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Table;

use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\FenceTable;
use ValueError;

/** The limits of lock names and fencing tokens are the same for a job and for FenceGuard. */
final class NamesAndTokensTest extends TestCase
{
	use Failures;

	/** The empty name is that of the floor, and too large a token would reject every later holder. */
	#[TestWith(['', 5])]
	#[TestWith(['a', 0])]
	#[TestWith(['a', FenceGuard::MAX_FENCE + 1])]
	public function testAnInvalidClaimIsNotStored(string $name, int $fence): void
	{
		$pdo = Server::fresh('sqlite')->connect();
		$table = new FenceTable($pdo, FenceGuard::DEFAULT_TABLE, '');
		$guard = new FenceGuard($pdo);
		$this->assertFails(ValueError::class, 'from 1', fn () => $table->claim([new Claim($name, $fence)], false));
		$this->assertFails(ValueError::class, ' 1 to ', fn () => $guard->claim($name, $fence));
		$this->assertFails(ValueError::class, ' 1 to ', fn () => $guard->once($name, $fence, 'id', $this->fail(...)));
		$this->assertSame(0, $pdo->query('SELECT MAX(fence) FROM redislock_fences')->fetchColumn());
	}

	/** Stored rows outlive an upgrade. The key of a once() ID has this prefix, and 81 bytes. */
	#[TestWith(['order:', 81])]
	#[TestWith(['}:redislock:once:', 80])]
	public function testANameThatOnlyResemblesTheKeyOfAnIdKeepsItsRow(string $prefix, int $length): void
	{
		$pdo = Server::fresh('sqlite')->connect();
		$name = str_pad($prefix, $length, '7');
		$pdo->exec("INSERT INTO redislock_fences VALUES (CAST('$name' AS BLOB), 6, 1)");
		$this->assertFails(StaleFenceException::class, 'token 6,', fn () => (new FenceGuard($pdo))->claim($name, 5));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAJobWithTheLargestTokenShutsOutAGuardWithTheLongestName(string $driver): void
	{
		$pdo = Server::fresh($driver)->connect();
		$table = new FenceTable($pdo, FenceGuard::DEFAULT_TABLE, '');
		$name = str_repeat('a', FenceGuard::MAX_RESOURCE_LENGTH);
		$table->claim([new Claim($name, 1)], false);
		$table->claim([new Claim($name, FenceGuard::MAX_FENCE)], false);
		$table->claim([new Claim("{$name}a", 1)], false);

		$this->expectException(StaleFenceException::class);
		(new FenceGuard($pdo))->claim($name, 5);
	}
}
