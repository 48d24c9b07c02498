<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use Illuminate\Database\DatabaseTransactionRecord;
use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use ValueError;

/** What an import does with once(): a dry run, and many calls in one transaction. */
final class OnceImportTest extends DatabaseTestCase
{
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testADryRunShowsWhatIsLeftAndUsesUpNoId(string $kind): void
	{
		$this->useDatabase($kind);
		Once::run('1', self::write(...));
		$import = static fn ($once) => array_map(static fn ($id) => $once($id, self::write(...)), ['1', '2', '3']);
		$this->assertCount(2, DB::pretend(static fn () => $import(Once::run(...))));
		$inJob = static fn () => DB::pretend(static fn () => $import(Fenced::once(...)));
		$this->assertCount(2, $this->runSynchronously($inJob, [Fenced::writes('a')]));
		$this->assertSame([[null, true, true], 3], [$import(Once::run(...)), $this->database->committed()]);

		// As in migrate --pretend on a new database.
		$this->database->pdo->exec('DROP TABLE redislock_fences');
		$this->assertCount(3, DB::transaction(static fn () => DB::pretend(static fn () => $import(Once::run(...)))));
		$this->assertThrows(fn () => DB::pretend(fn () => Once::run('', $this->fail(...))), ValueError::class);
	}

	public function testACallDoesNotReadTheSavepointsOfEarlierCalls(): void
	{
		$this->useDatabase('sqlite');
		$earlier = new class ('main', 2) extends DatabaseTransactionRecord {
			public int $reads = 0;

			public function getCallbacks(): array
			{
				$this->reads++;
				return parent::getCallbacks();
			}
		};
		$line = static fn (string $id) => Once::run($id, static fn () => DB::afterCommit(self::write(...)));
		DB::transaction(function () use ($earlier, $line): void {
			app('db.transactions')->getCommittedTransactions()->push($earlier);
			$line('1');
			$this->runSynchronously(static fn () => $line('2'), []);
			$this->assertSame(0, $earlier->reads);
		});
		$this->assertSame([null, null, 2], [$line('1'), $line('2'), $this->database->committed()]);
	}

	private static function write(): void
	{
		DB::table('counters')->where('id', 1)->increment('n');
	}
}
