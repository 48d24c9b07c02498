<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use App\Models\Counter;
use Illuminate\Database\Events\TransactionCommitting;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;
use RedisLock\Pdo\Tests\Support\RecordingPdo;

/** A list of locks costs the database what one lock costs. */
final class ListCostTest extends RunTestCase
{
	public static function setUpBeforeClass(): void
	{
		parent::setUpBeforeClass();
		require_once __DIR__ . '/../../../pdo/tests/Support/RecordingPdo.php';
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['pgbouncer'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testAHundredLocksNeedTheStatementsOfOne(string $kind): void
	{
		$this->useDatabase($kind);
		$settings = $this->database->settings();
		$dsn = $this->database->dsn() . (isset($settings['port']) ? ";port={$settings['port']}" : '');
		DB::connection()->setPdo($pdo = new RecordingPdo($dsn, options: $settings['options'] ?? []));
		$counter = Counter::find(1);
		$writes = static fn () => [self::add($counter), self::add(Counter::find(2))];
		$ways = [
			'single writes' => $writes,
			'transaction' => static fn () => DB::transaction($writes),
			'once()' => static fn () => Fenced::once(uniqid('order:'), $writes),
			'DDL' => static fn () => [$writes(), DB::statement('DROP TABLE IF EXISTS absent')],
			'commit listener' => static function () use ($writes): void {
				Event::listen(TransactionCommitting::class, static fn () => null);
				DB::transaction($writes);
			},
		];
		$forms = ['writes()' => Fenced::writes(...), 'new' => static fn (array $names) => new Fenced($names)];
		foreach ($ways as $way => $work) {
			foreach ($forms as $form => $fenced) {
				// The first run also asks about the session and the tables.
				foreach ([1, 1, 100] as $locks) {
					$names = array_map(static fn (int $id): string => "counter:$id", range(1, $locks));
					$costs[$locks] = $pdo->costOf(static fn () => $fenced($names)->run($work));
				}
				$this->assertGreaterThan(1, $costs[1]['commits']);
				$this->assertSame($costs[1], $costs[100], "$form, $way");
			}
		}
		$this->assertCounters(30, 30);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['pgbouncer'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testTheErrorNamesTheLostLock(string $kind): void
	{
		$this->useDatabase($kind);
		try {
			Fenced::writes(['a', 'counter:1', 'z'])->expireAfter(3600)->run($this->addTooLate(...));
			$this->fail('The write was not rejected');
		} catch (LostException $loss) {
			$this->assertStringContainsString('stale for "counter:1"', $loss->getMessage());
		}
		$this->assertCounters(10, 0);
	}
}
