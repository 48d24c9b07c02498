<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Database\SQLiteConnection;
use Illuminate\Support\Facades\DB;
use PDO;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use Throwable;

/** A listed connection is fenced, or the job fails. Each job here has been overtaken. */
final class ListedConnectionsTest extends DatabaseTestCase
{
	private const WRITE = 'UPDATE counters SET n = 1';

	#[TestWith([null])]
	#[TestWith(['unlisted'])]
	public function testAConnectionWhoseOwnNameIsNotItsKey(?string $name): void
	{
		$this->useOvertaken('sqlite');
		DB::extend('second', fn () => new SQLiteConnection($this->database->connect(), '', '', ['name' => $name]));
		$write = static fn () => DB::connection('second')->update(self::WRITE);
		$this->assertFails(StaleFenceException::class, ['second'], $write);
		$this->assertFails(StaleFenceException::class, ['second::write'], $write);
		$this->assertFails(StaleFenceException::class, ['second'], fn () => [DB::purge('second'), $write()]);
	}

	public function testAReplicaThatTheJobSets(): void
	{
		$this->useOvertaken('sqlite');
		$replica = $this->database->connect();
		$write = static fn () => DB::setReadPdo($replica)->select(self::WRITE);
		$this->assertFails(StaleFenceException::class, ['main'], $write);
		$this->assertSame($replica, DB::getReadPdo());
	}

	/** Listing "main" also fences "main::write" and "main::direct". Reads on "main::read" still go to the replica. */
	#[Group('since-13')]
	#[TestWith([['main']])]
	#[TestWith([['main::direct']])]
	public function testTheDirectConnectionPastAPooler(array $listed): void
	{
		$this->useOvertaken('pgsql', ['pooled' => true, 'direct' => ['username' => 'redislock']]);
		$writes = [
			fn () => DB::connection('main::direct')->update(self::WRITE),
			fn () => DB::connection('main::direct')->getDirectPdo()->exec(self::WRITE),
			fn () => DB::getDirectPdo()->exec(self::WRITE),
			fn () => DB::reconnect()->getDirectPdo()->exec(self::WRITE),
			fn ($job) => $job->fencedTransaction(fn ($db) => $db->update(self::WRITE), connection: 'main::direct'),
		];
		foreach ($writes as $write) {
			$this->assertFails(StaleFenceException::class, $listed, $write);
			$this->assertNotSame(DB::getPdo(), DB::getDirectPdo());
			$this->assertContains(DB::getDirectPdo()::class, [PDO::class, 'Pdo\Pgsql']);
		}
	}

	#[TestWith(['no PDO'])]
	#[TestWith(['its own PDO'])]
	#[TestWith(['an alias'])]
	public function testAConnectionThatCannotBeWrappedFailsTheJob(string $kind): void
	{
		$this->useOvertaken('sqlite');
		DB::extend('second', fn () => match ($kind) {
			'no PDO' => new Connection(null, '', '', ['driver' => 'documents']),
			'its own PDO' => new class ($this->database->connect(...), $this->database->name) extends SQLiteConnection {
				public function getPdo()
				{
					return new PDO("sqlite:$this->database");
				}
			},
			'an alias' => DB::connection('unlisted'),
		});
		$swallowed = static fn () => rescue(fn () => DB::connection('second'), report: false);
		$this->assertFails(CannotFenceException::class, ['second'], $swallowed);
		$this->assertFails(CannotFenceException::class, ['second'], fn () => $this->fail('the job runs'));
		$this->assertSame('done', $this->runSynchronously(fn () => 'done', [(new Fenced('a'))->fenceWrites()]));
	}

	public function testFencedTransactionNeedsNoWrapper(): void
	{
		$this->useOvertaken('sqlite');
		DB::extend('second', fn () => new class ($this->database->connect(), '') extends SQLiteConnection {
			private PDO $own;

			public function getPdo()
			{
				return $this->own ??= $this->pdo->inner ?? $this->pdo;
			}
		});
		$write = fn ($job) => $job->fencedTransaction(fn ($db) => $db->update(self::WRITE), connection: 'second');
		$this->assertFails(StaleFenceException::class, ['main'], $write);
		$this->assertSame(2, $this->runSynchronously($write, [new Fenced('b')]));
	}

	public function testTheExemptTablesFollowTheSettingsOfEachTenant(): void
	{
		$this->useOvertaken('sqlite');
		$write = static fn () => DB::table('notes')->insert(['body' => uniqid()]);
		$changes = [
			'redislock.unfenced_tables' => [['notes'], []],
			'cache.stores.database.table' => ['notes', 'cache'],
			'queue.failed.table' => ['notes', 'failed_jobs'],
		];
		foreach ($changes as $setting => [$exempt, $fenced]) {
			$before = DB::table('notes')->count();
			$work = static fn () => [config([$setting => $exempt]), $write(), config([$setting => $fenced]), $write()];
			$this->assertFails(StaleFenceException::class, ['main'], $work);
			$this->assertSame($before + 1, DB::table('notes')->count(), $setting);
		}
	}

	private function useOvertaken(string $kind, array $settings = []): void
	{
		$this->useDatabase($kind, $settings);
		(new FenceGuard($this->database->pdo))->claim('a', FenceGuard::MAX_FENCE);
	}

	private function assertFails(string $class, array $listed, Closure $work): void
	{
		try {
			$this->runSynchronously($work, [(new Fenced('a'))->fenceWrites($listed)]);
		} catch (Throwable $problem) {
			// Asserted below.
		}
		$this->assertInstanceOf($class, $problem ?? null, (string) ($problem ?? ''));
		$this->assertSame(0, $this->database->committed());
	}
}
