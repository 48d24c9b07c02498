<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use App\Jobs\Increment;
use App\Models\Counter;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Pdo\Tests\Faults\Race;
use RedisLock\Pdo\Tests\Faults\Sweep;
use RedisLock\Tests\Support\Php;

require_once __DIR__ . '/../../../pdo/tests/Faults/load.php';

/** Ordinary jobs lose their lock while they talk to the database. TEST_RACE_JOBS makes the race longer. */
#[Group('faults')]
final class FaultsTest extends ApplicationTestCase
{
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['pgbouncer'], 'pgbouncer')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testNoUpdateIsLostWhereverTheLockIsTakenAway(string $kind): void
	{
		$sweep = new Sweep(new CounterDatabase($kind), $this->program());
		$this->assertGreaterThan(0, $sweep->run('plain')['lost'], 'without the switch');
		$forms = ['fenceWrites', 'fenceWrites model', 'fenceWrites transaction', 'fencedTransaction'];
		// On SQLite the last keeps every other writer out, and the other fails as any transaction that read too early.
		foreach (array_slice($forms, 0, $kind === 'sqlite' ? 2 : 4) as $form) {
			$result = $sweep->run($form);
			$this->assertSame(0, $result['lost'], $form);
			$this->assertGreaterThan(0, $result['refused'], $form);
		}
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAHolderThatPausesBeforeItsWriteDoesNotBlockItsSuccessor(string $kind): void
	{
		$sweep = new Sweep($database = new CounterDatabase($kind), $this->program());
		foreach (['fencedTransaction', 'fenceWrites', 'fenceWrites transaction'] as $done => $form) {
			$this->assertMatchesRegularExpression(
				'/^done\nfailed: Fence \d+ is stale for "counter": .* token \d+, .* taken over the lock.*\ndone\n$/',
				$sweep->overtakeBeforeTheWrite($form),
			);
			$this->assertSame([$done + 1, 0], [$database->committed(), $database->lost()]);
		}
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testExtraRoundTrips(string $kind): void
	{
		$sweep = new Sweep(new CounterDatabase($kind), $this->program());
		// A new connection sends further queries, on MySQL also before its first transaction.
		array_map($sweep->roundTrips(...), ['fenceWrites', 'fenceWrites transaction']);
		$extra = static fn (string $fenced, string $plain) => $sweep->roundTrips($fenced) - $sweep->roundTrips($plain);
		// A claim travels with the BEGIN that follows it.
		$this->assertSame([1 + 2, 1 + 2 + 2, 0, 0, 0, 0], [
			$extra('fenceWrites', 'plain'),
			$extra('fenceWrites twice', 'twice'),
			$extra('fenceWrites transaction', 'transaction'),
			$extra('fenceWrites transaction twice', 'transaction twice'),
			$extra('fencedTransaction', 'transaction'),
			$extra('fencedTransaction twice', 'transaction twice'),
		]);
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testRacingWorkersOfThisAndTheLastRelease(string $kind): void
	{
		$race = new Race($database = new CounterDatabase($kind));
		$forms = ['fenceWrites', 'fenceWrites transaction', 'fencedTransaction'];
		$counter = (new Counter())->newFromBuilder(['id' => 1]);
		$push = fn (int $job) => Queue::push(new Increment("race {$forms[$job % 3]}", $job % 2 ? null : $counter));
		$arguments = ['queue:work', '--sleep=0.02', '--quiet'];
		$race->addWorker($this->program($arguments, Race::lastRelease()));
		array_map($race->addWorker(...), array_fill(0, 3, $this->program($arguments)));
		$jobs = $race->run((int) getenv('TEST_RACE_JOBS') ?: 120, $push, static fn (): bool => Queue::size() === 0);
		$this->assertSame([$jobs, 0], [$database->committed(), $database->lost()]);
	}

	private function program(array $arguments = [], ?string $release = null): array
	{
		$php = $release === null ? $this->php() : Php::withBuildIn($release);
		$environment = ['TEST_RELEASE' => (string) $release] + $this->environment();
		return [[...$php, 'counter-worker.php', ...$arguments], $_SERVER['TEST_APPLICATION'], $environment];
	}
}
