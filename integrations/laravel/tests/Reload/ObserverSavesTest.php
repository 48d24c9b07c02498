<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Closure;
use Illuminate\Support\Facades\Bus;
use LogicException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;

/** An observer takes a lock and saves the model whose own save has not ended yet. */
final class ObserverSavesTest extends RunTestCase
{
	#[TestWith(['sqlite'])]
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testItsOwnUpdateIsNoRivals(string $kind): void
	{
		$this->prepare($kind);
		$job = static fn ($one, $work) => new ScriptedJob(fn ($job) => $work($job->data[0]), [new Fenced('a')], [$one]);
		$locks = [
			'run()' => static fn ($one, $work) => self::fenced(static fn () => $work($one)),
			'dispatchNow()' => static fn ($one, $work) => Bus::dispatchNow($job($one, $work)),
			'a queue' => static fn ($one, $work) => Bus::dispatch($job($one, $work)),
		];
		$saves = [
			'another column' => [5, static fn ($one) => self::set($one, ['other' => 1])],
			'the same column twice' => [7, static fn ($one) =>
				[self::set($one, ['n' => 6]), self::set($one, ['n' => 7, 'other' => 1])]],
			'after a second object' => [7, static fn ($one) =>
				[self::set(Counter::find(1), ['n' => 6]), self::set($one, ['n' => 7, 'other' => 1])]],
			'after an increment' => [5, static fn ($one) =>
				[$one->incrementQuietly('other'), self::set($one, ['other' => 1])]],
		];
		$updates = [
			['updated', static fn ($one) => $one->forceFill(['n' => 5])->save()],
			['saved', static fn ($one) => $one->forceFill(['n' => 5])->save()],
			['updated', static fn ($one) => $one->increment('n', 5)],
		];
		foreach ($updates as [$event, $update]) {
			foreach ($locks as $where => $lock) {
				foreach ($saves as $how => [$expected, $save]) {
					$this->observe($event, static fn ($one) => $lock($one, $save));
					$update(Counter::find(1));
					$this->runNextJob();
					$stored = $this->column('SELECT n * 10 + other FROM counters WHERE id = 1');
					$this->assertEquals([$expected * 10 + 1], $stored, "$event, $where, $how");
				}
			}
		}
	}

	public function testARivalsChangeAfterThatUpdateIsKept(): void
	{
		$this->prepare('sqlite');
		$this->observe('updated', function (Counter $one): void {
			$this->addTenElsewhere();
			self::fenced(static fn () => self::set($one, ['other' => 1]));
		});
		$this->assertThrows(static fn () => self::add(), LogicException::class, '"n" has changed');
		$this->assertCounters(11, 0);
	}

	/** The stale value equals both the row and getChanges(), although this save has not written it. */
	#[TestWith(['saving'])]
	#[TestWith(['updating'])]
	#[TestWith(['saved'])]
	public function testAnEarlierSavesChangesExcuseNothing(string $event): void
	{
		$this->prepare('sqlite');
		$old = Counter::find(1);
		self::set($old, ['n' => 10]);
		$this->observe($event, static fn ($one) => self::fenced(static fn () => self::set($one, ['n' => 10])));
		$old->refresh();
		$this->addTenElsewhere();
		$save = static fn () => $old->forceFill($event === 'saved' ? [] : ['n' => 10])->save();
		$this->assertThrows($save, LogicException::class, '"n" has changed');
	}

	private function prepare(string $kind): void
	{
		$this->useDatabase($kind);
		$this->database->pdo->exec('ALTER TABLE counters ADD other INTEGER DEFAULT 0');
	}

	private function observe(string $event, Closure $observer): void
	{
		$this->database->pdo->exec('UPDATE counters SET n = 0, other = 0');
		Counter::flushEventListeners();
		Counter::$event(static function (Counter $one) use ($observer): void {
			$observer($one);
		});
	}

	private static function set(Counter $counter, array $values): void
	{
		$counter->forceFill($values)->saveQuietly();
	}
}
