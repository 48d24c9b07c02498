<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Support;

use App\Models\Counter;
use Closure;
use RedisLock\Laravel\Fenced;

/** For tests of Fenced::run(), in which each counter has its own lock. */
abstract class RunTestCase extends DatabaseTestCase
{
	/** The lease is so long that no renewal, and thus no checkpoint, learns of a successor. */
	protected static function fenced(Closure $work, int $counter = 1): mixed
	{
		return Fenced::writes("counter:$counter")->expireAfter(3600)->run($work);
	}

	protected static function add(?Counter $counter = null): int
	{
		$counter ??= Counter::find(1);
		$counter->forceFill(['n' => $counter->n + 1])->save();
		return $counter->n;
	}

	/** Reads the first counter, and only writes it after a successor has. */
	protected function addTooLate(): int
	{
		$counter = Counter::find(1);
		$this->overtake();
		return self::add($counter);
	}

	/** A successor records its fencing token and adds 10, and the current holder does not learn of it. */
	protected function overtake(): void
	{
		$this->assertSame(1, $this->database->pdo->exec(
			'UPDATE redislock_fences SET fence = fence + 1 WHERE '
				. ($this->database->driver === 'sqlite' ? 'CAST(resource AS TEXT)' : 'resource') . " = 'counter:1'",
		));
		$this->addTenElsewhere();
	}

	protected function addTenElsewhere(): void
	{
		$this->database->pdo->exec('UPDATE counters SET n = n + 10 WHERE id = 1');
	}

	protected function assertCounters(int $first, int $second): void
	{
		$this->assertSame([$first, $second], $this->column('SELECT n FROM counters ORDER BY id'));
	}
}
