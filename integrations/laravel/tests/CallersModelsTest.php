<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use App\Models\Note;
use Closure;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\Laravel\Tests\Support\WaitObserver;
use RedisLock\NotAcquiredException;

/** A job that has not come from a queue, and has waited for its lock, has current models or does not start. */
final class CallersModelsTest extends RunTestCase
{
	#[TestWith(['sqlite'])]
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testItsModelsAreCurrentAndKeepUnsavedChanges(string $kind): void
	{
		$this->prepare($kind);
		$counters = Counter::with('notes')->orderBy('id')->get();
		$counters[0]->notes[0]->counter_id = 2;
		$this->addTenElsewhere();
		$this->database->pdo->exec("UPDATE notes SET body = 'b'");
		$look = static fn ($all) => [$all->pluck('n')->all(), $all[0]->notes[0]->only('body', 'counter_id')];
		$this->assertSame([[10, 0], ['body' => 'b', 'counter_id' => 2]], self::afterWait($counters, $look));

		$this->addTenElsewhere();
		$this->assertSame(20, self::dispatchWhileHeld(new JobWithoutTraits($counters[0])));
	}

	public function testACreatedModelGetsTheColumnsThatItHasLeftToTheDatabase(): void
	{
		$this->prepare();
		$note = Note::create(['body' => 'new']);
		$this->database->pdo->exec('UPDATE notes SET counter_id = 100');
		self::afterWait($note, static fn () => $note->update(['counter_id' => $note->counter_id + 1]));
		$this->assertSame([100, 101], $this->column('SELECT counter_id FROM notes ORDER BY id'));
	}

	public static function doubtfulModels(): iterable
	{
		$add = 'UPDATE counters SET n = 10';
		yield 'an unsaved change' => [static fn () => Counter::find(1)->forceFill(['n' => 1]), $add];
		yield 'a snapshot in an array' => [static fn () => [Counter::find(1)], $add];
		yield 'two versions' => [self::twoVersions(...), $add];
		yield 'a deleted row' => [static fn () => Counter::find(1), 'DELETE FROM counters'];
		yield 'a new member' =>
			[static fn () => Counter::with('notes')->find(1), "INSERT INTO notes VALUES (2, 'b', 1)"];
		yield 'another parent' => [static fn () => Note::with('counter')->find(1), 'UPDATE notes SET counter_id = 2'];
	}

	#[DataProvider('doubtfulModels')]
	public function testAModelThatCannotBeReloadedStopsTheJobOnlyIfItHasChanged(Closure $read, string $change): void
	{
		$this->prepare();
		$data = $read();
		$before = json_encode($data);
		$this->assertSame($before, self::afterWait($data, json_encode(...)));
		$this->database->pdo->exec($change);
		$this->assertRefused($data);
		$this->assertSame($before, json_encode($data));
		$this->assertTrue(Cache::lock('a', 60)->get());
	}

	public function testAnObserversModelKeepsItsOriginalValues(): void
	{
		$this->prepare();
		Counter::updated(static function (Counter $one) use (&$seen): void {
			$seen = self::afterWait($one, static fn () => [$one->getOriginal('n'), $one->n]);
		});
		self::add(Counter::find(1, ['id', 'n']));
		$this->assertSame([0, 1], $seen);
	}

	public function testItNeverGetsAnotherTenantsRow(): void
	{
		$this->prepare();
		$own = Counter::on('second')->find(1);
		$other = new ($this->database::class)('sqlite');
		$other->pdo->exec('UPDATE counters SET n = 77');
		config(['database.connections.second' => $other->settings()]);
		DB::purge('second');
		$this->addTenElsewhere();
		$this->assertSame(10, self::afterWait($own, static fn () => $own->n));

		$others = Counter::on('second')->find(1);
		$this->assertRefused($own);
		$this->assertSame([10, 77], [$own->n, self::afterWait($others, static fn () => $others->n)]);
	}

	public function testASwitchWithSqlIsNoticed(): void
	{
		$this->prepare('pgsql');
		$schema = DB::scalar('SHOW search_path');
		DB::unprepared("CREATE TEMPORARY TABLE counters AS SELECT 1 AS id, 77 AS n");
		DB::statement('SET search_path TO pg_temp');
		$others = Counter::find(1);
		DB::unprepared('DROP TABLE pg_temp.counters');
		DB::statement("SET search_path TO $schema");
		$this->assertRefused($others);
	}

	private static function twoVersions(): object
	{
		$old = clone $new = Counter::find(1, ['id', 'n']);
		self::add($new);
		return $new->newCollection([$old, $new]);
	}

	private function prepare(string $kind = 'sqlite'): void
	{
		$this->useDatabase($kind);
		$this->database->pdo->exec("INSERT INTO notes VALUES (1, 'a', 1)");
	}

	private function assertRefused(mixed $data): void
	{
		$run = fn () => self::afterWait($data, fn () => $this->fail('The job has run'));
		$this->assertThrows($run, NotAcquiredException::class, 'differs from the database');
	}

	private static function afterWait(mixed $data, Closure $look): mixed
	{
		$lock = Fenced::writes('a')->waitFor(30);
		self::dispatchWhileHeld(new ScriptedJob(static fn ($job) => $look($job->data), [$lock], $data));
		return ScriptedJob::$result;
	}

	/** Another holder has the lock until the job begins to wait. */
	private static function dispatchWhileHeld(object $job): mixed
	{
		$rival = app(Client::class)->lock('a', 60);
		$rival->acquire();
		WaitObserver::watch(static function () use ($job, &$result): void {
			$result = Bus::dispatchNow($job);
		}, $rival->release(...));
		return $result;
	}
}

final class JobWithoutTraits
{
	public function __construct(private readonly Counter $counter)
	{
	}

	public function middleware(): array
	{
		return [Fenced::writes('a')->waitFor(30)];
	}

	public function handle(): int
	{
		return $this->counter->n;
	}
}
