<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use Illuminate\Support\Facades\DB;
use InvalidArgumentException;
use PDOException;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Writes\PdoSwitch;
use RuntimeException;
use Throwable;
use WeakReference;

/** Wherever the package closes a connection, the next code may begin with getPdo(). See also FencedWritesTest. */
final class ClosedConnectionTest extends DatabaseTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('pgsql');
	}

	public function testAfterAOnceCallbackHasLostItsSession(): void
	{
		$first = self::backend();
		$problem = self::thrownBy(fn () => Once::run('a', function () use ($first): void {
			$this->terminate($first);
			DB::getPdo()->exec('UPDATE counters SET n = 1');
		}));
		$this->assertInstanceOf(PDOException::class, $problem);
		$this->assertNotSame($first, self::backend());
	}

	public function testAfterAFencedWriteHasLostItsSession(): void
	{
		$first = self::backend();
		$work = function (): void {
			$pdo = DB::getPdo();
			// The other session gets the row once the server has ended this idle one.
			$pdo->runFenced('UPDATE', fn () => [
				$pdo->inner->exec('UPDATE counters SET n = 1'),
				$this->database->pdo->exec('UPDATE counters SET n = 2'),
			]);
		};
		$problem = self::thrownBy(fn () => $this->runSynchronously($work, [Fenced::writes('a')]));
		$this->assertInstanceOf(RuntimeException::class, $problem);
		$this->assertStringContainsString('closed the connection during a fenced write', $problem->getMessage());
		$this->assertNotSame($first, self::backend());
	}

	public function testAfterTheRollbackOfAStaleJobHasFoundItsSessionLost(): void
	{
		$first = self::backend();
		DB::beginTransaction();
		$this->terminate($first);
		$this->collectReports();
		DatabaseConnections::rollBackTo([]);
		DatabaseConnections::markStale();
		DatabaseConnections::refresh();
		$this->assertNotSame($first, self::backend());
	}

	/** A worker closes all its connections after an interruption, but still runs the job's failed(). */
	public function testAfterAnInterruption(): void
	{
		$first = self::backend();
		DatabaseConnections::disconnect();
		$this->assertNotSame($first, self::backend());
	}

	public function testAfterAReconnectHasFailed(): void
	{
		$name = DB::getDefaultConnection();
		$settings = config("database.connections.$name");
		DatabaseConnections::close(DB::connection());
		config(["database.connections.$name" => null]);
		$problem = self::thrownBy(self::backend(...));
		config(["database.connections.$name" => $settings]);
		$this->assertInstanceOf(InvalidArgumentException::class, $problem);
		$this->assertGreaterThan(0, self::backend());
	}

	public function testEachJobAndEachClosingReusesWhatTheFirstHasLeftOnTheConnection(): void
	{
		$db = DB::connection();
		$round = function () use ($db): array {
			$this->runSynchronously(static fn () => DB::table('counters')->increment('n'), [Fenced::writes('a')]);
			DatabaseConnections::close($db);
			return (fn (): array => [$this->reconnector, $this->beforeExecutingCallbacks])->call($db);
		};
		$round();
		$this->assertSame($round(), $round());
	}

	public function testAForgottenConnectionIsFreedWhateverWeHaveLeftOnIt(): void
	{
		$references = [];
		foreach (['unconnected', 'closed'] as $state) {
			$this->runSynchronously(static function () use ($state, &$references): void {
				$db = DB::connection();
				if ($state === 'closed') {
					DatabaseConnections::close($db);
				} else {
					$db->setPdo(static fn () => $db->getReadPdo());
					PdoSwitch::on($db);
				}
				$references[$state] = WeakReference::create($db);
				// purge() would remove the stand-in.
				(fn () => $this->connections = [])->call(DB::getFacadeRoot());
			}, [Fenced::writes('a')]);
		}
		gc_collect_cycles();
		$this->assertSame([], array_keys(array_filter($references, static fn ($one) => $one->get() !== null)));
	}

	private static function backend(): int
	{
		return DB::getPdo()->query('SELECT pg_backend_pid()')->fetchColumn();
	}

	private function terminate(int $session): void
	{
		$this->database->pdo->query("SELECT pg_terminate_backend($session, 30000)");
	}

	private static function thrownBy(callable $work): ?Throwable
	{
		return rescue($work, static fn (Throwable $problem) => $problem, report: false);
	}
}
