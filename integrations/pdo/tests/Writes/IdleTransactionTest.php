<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Console\Diagnosis;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Server;

/** The manual's remedy for a worker that hangs in a transaction. */
final class IdleTransactionTest extends TestCase
{
	use Failures;

	#[TestWith(['pgsql', "idle_in_transaction_session_timeout = '2s'", 'connection'])]
	#[TestWith(['mysql', 'idle_transaction_timeout = 2', 'gone away'])]
	public function testTheNextHolderContinuesAndTheHangingOneCannotCommit(
		string $driver,
		string $setting,
		string $error,
	): void {
		$server = Server::fresh($driver);
		[$hanging, $next] = [$server->connect(), $server->connect()];
		if ($driver === 'mysql' && !str_contains($next->query('SELECT VERSION()')->fetchColumn(), 'MariaDB')) {
			$this->markTestSkipped('only MariaDB has this setting');
		}
		$hanging->exec("SET $setting");
		$write = 'UPDATE writes SET value = value + 1 WHERE id = 1';
		$fence = time() * 1_000_000;
		$hasRun = null;
		$hang = static function () use ($hanging, $next, $write, $fence, &$hasRun): void {
			$hanging->exec($write);
			$hasRun = (new FenceGuard($next))->once('a', $fence + 1, 'x', static fn () => $next->exec($write));
		};
		$first = static fn () => (new FenceGuard($hanging))->once('a', $fence, 'x', $hang);
		$this->assertFails(PDOException::class, $error, $first);
		$this->assertTrue($hasRun);
		$this->assertSame(1, $next->query('SELECT value FROM writes WHERE id = 1')->fetchColumn());
	}

	#[TestWith(['lock_timeout = 0', true])]
	#[TestWith(["idle_in_transaction_session_timeout = '24h'", true])]
	#[TestWith(["idle_in_transaction_session_timeout = '2min'", false])]
	#[TestWith(["idle_in_transaction_session_timeout = '1h'", false])]
	#[TestWith(["lock_timeout = '1500ms'", false])]
	#[TestWith(["statement_timeout = '30s'", false])]
	public function testDoctorHintsAtAnEndlessWait(string $setting, bool $isFound): void
	{
		$pdo = Server::fresh('pgsql')->connect();
		$pdo->exec("SET lock_timeout = 0; SET $setting");
		$this->assertSame($isFound ? ['hint fence-table-endless-wait'] : [], array_keys(self::findings($pdo)));
		$unused = (new Diagnosis(false, ''))->examine('main', static fn () => [$pdo, 'redislock_fences']);
		$this->assertSame([], $unused, 'the application does not use the table');
	}
}
