<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use App\Models\Note;
use Closure;
use Illuminate\Support\Facades\Bus;
use LogicException;
use RedisLock\Client;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\Laravel\Tests\Support\WaitObserver;

/** A job that has not come from a queue gets its caller's models as they are, even after a wait. */
final class CallersModelsTest extends RunTestCase
{
	public function testItKeepsAnOldCopyAndAFilteredRelation(): void
	{
		$this->useDatabase('sqlite');
		$this->database->pdo->exec("INSERT INTO notes VALUES (1, 'a', 1), (2, 'b', 1)");
		$before = clone $note = Note::find(1);
		$note->update(['counter_id' => 2]);
		$this->assertSame(1, self::afterWait($before, static fn (Note $one) => $one->counter_id));

		$counter = Counter::find(1)->load(['notes' => static fn ($query) => $query->where('body', 'c')]);
		$this->assertSame(0, self::afterWait($counter, static fn (Counter $one) => $one->notes->count()));
	}

	public function testSavingAnOutdatedModelIsRefused(): void
	{
		$this->useDatabase('sqlite');
		$counter = Counter::find(1);
		$this->addTenElsewhere();
		$save = static fn () => self::afterWait($counter, self::add(...));
		$this->assertThrows($save, LogicException::class, '"n" has changed');
		$this->assertCounters(10, 0);
	}

	private static function afterWait(mixed $data, Closure $look): mixed
	{
		$lock = Fenced::writes('a')->waitFor(30);
		self::dispatchWhileHeld(new ScriptedJob(static fn ($job) => $look($job->data), [$lock], $data));
		return ScriptedJob::$result;
	}

	/** Another holder has the lock until the job begins to wait. */
	private static function dispatchWhileHeld(object $job): void
	{
		$rival = app(Client::class)->lock('a', 60);
		$rival->acquire();
		self::assertTrue(WaitObserver::watch(static fn () => Bus::dispatchNow($job), $rival->release(...)));
	}
}
