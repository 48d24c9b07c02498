<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use App\Models\Note;
use Closure;
use DomainException;
use Illuminate\Database\Eloquent\Casts\AsArrayObject;
use Illuminate\Database\Eloquent\Casts\AsEncryptedArrayObject;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\Pivot;
use Illuminate\Database\Schema\Blueprint;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Schema;
use Illuminate\Support\Str;
use LogicException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;

/**
 * Fenced code saves a model that it has not read under its lock.
 *
 * A save can be refused with "was read before the lock" although nobody else has changed the row. The cause is then a
 * trigger, a stored procedure, the application's own earlier query, or an earlier save that was rolled back.
 */
final class ReloadStaleSavesTest extends DatabaseTestCase
{
	#[TestWith(['sqlite'])]
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testARivalsChangeIsNotOverwritten(string $kind): void
	{
		$this->useDatabase($kind);
		$this->write('ALTER TABLE counters ADD other INTEGER DEFAULT 0');
		$saves = [
			'save()' => self::add(...),
			'quietly' => static fn ($old) => Model::withoutEvents(static fn () => self::add($old)),
			'in a transaction' => static fn ($old) => DB::transaction(static fn () => self::add($old)),
			'after a read of its row' => static fn ($old) => [Counter::find(1), self::add($old)],
			'after a read that names an update' => static fn ($old) =>
				[DB::select('SELECT id AS updated FROM counters WHERE n = 10'), self::add($old)],
			'after a query for another row' => static fn ($old) =>
				[Counter::whereKey(2)->increment('n'), self::add($old)],
			'after a query for another column' => static fn ($old) => [
				Counter::whereKey(1)->where('n', 10)->increment('other'),
				self::add($old),
			],
			'after its own other column' => static fn ($old) =>
				[$old->forceFill(['other' => 9])->save(), self::add($old)],
			'after a second object' => static fn ($old) => [self::add(Counter::find(1)), self::add($old)],
			'after a query with another condition' => static fn ($old) => [
				Counter::where('other', 77)->increment('n'),
				self::add($old),
			],
			'beside an increment' => static fn ($old) => $old->increment('other', 1, ['n' => $old->n + 1]),
			'after its own increment' => static fn ($old) => [$old->increment('n'), self::add($old)],
			'as a pivot' => static fn ($old) =>
				Pivot::fromRawAttributes($old, ['id' => 1, 'n' => 0], 'counters', true)->update(['n' => 1]),
		];
		foreach ($saves as $how => $save) {
			$this->write('UPDATE counters SET n = 0');
			$old = Counter::find(1);
			$this->write('UPDATE counters SET n = 10');
			$run = static fn () => self::fenced(static fn () => $save($old));
			$this->assertThrows($run, LogicException::class, 'its column "n" has changed');
			$this->assertGreaterThanOrEqual(10, $this->column('SELECT n FROM counters WHERE id = 1')[0], $how);
		}
	}

	public function testWhatAnOuterLockHasReadIsFromBeforeAnInnerOne(): void
	{
		$this->useDatabase('sqlite');
		$run = fn () => self::fenced(function (): void {
			$counter = Counter::find(1);
			$this->write('UPDATE counters SET n = 10');
			self::fenced(static fn () => self::add($counter), 'inner');
		});
		$this->assertThrows($run, LogicException::class, 'was read before the lock');

		$run = fn () => self::fenced(function (): void {
			self::fenced(static function () use (&$counter): void {
				self::add($counter = Counter::find(1));
			}, 'inner');
			$this->write('UPDATE counters SET n = 20');
			self::fenced(static fn () => self::add($counter), 'inner');
		});
		$this->assertThrows($run, LogicException::class, 'was read before the lock');
	}

	public function testManySavesOfOtherRowsExcuseNothing(): void
	{
		$this->useDatabase('sqlite');
		Counter::insert(array_map(static fn ($id) => ['id' => $id, 'n' => 0, 'writes' => 0], range(3, 1100)));
		$all = Counter::orderByDesc('id')->get();
		$this->write('UPDATE counters SET n = 10 WHERE id = 1');
		$saveAll = static fn () => $all->each(static fn ($one) => self::add($one));
		$run = static fn () => self::fenced(static fn () => DB::transaction($saveAll));
		$this->assertThrows($run, LogicException::class, 'was read before the lock');
	}

	public function testWhatTheDatabaseChangesAfterTheCodesOwnWrite(): void
	{
		$this->useDatabase('pgsql');
		$this->write("ALTER TABLE notes ADD FOREIGN KEY (counter_id) REFERENCES counters ON DELETE SET NULL;
			INSERT INTO notes VALUES (1, 'a', 1)");
		$note = Note::find(1);
		self::fenced(static fn () => [Counter::whereKey(1)->delete(), $note->update(['counter_id' => 2])]);

		// The table counts its updates with a trigger.
		$counter = Counter::find(2);
		self::fenced(static fn () => [
			$counter->refresh(),
			Counter::whereKey(2)->increment('n'),
			$counter->forceFill(['writes' => 9])->save(),
		]);
		$this->assertSame([2], $this->column('SELECT counter_id FROM notes'));
	}

	#[TestWith([AsArrayObject::class])]
	#[TestWith([AsEncryptedArrayObject::class])]
	public function testACastThatEncodesItsValueAnewIsNoChange(string $cast): void
	{
		$this->useDatabase('sqlite');
		$find = static fn () => Note::withCasts(['body' => $cast])->find(1);
		Note::insert(['body' => $cast === AsArrayObject::class ? '{"a": "/"}' : encrypt('{"a": "/"}', false)]);
		$note = $find();
		$note->body['a'];
		$note->save();
		$change = static fn (string $key) => self::fenced(static fn () => [$note->body[$key] = 1, $note->save()]);
		$change('b');
		$change('c');
		tap($find(), static fn ($rivals) => $rivals->body['a'] = null)->save();
		$this->assertThrows(static fn () => $change('d'), LogicException::class, '"body"');
	}

	public function testARefusedJobDoesNotRepeatItsWork(): void
	{
		$this->useDatabase('sqlite');
		$charges = 0;
		$failures = [];
		Event::listen(static function (JobFailed $event) use (&$failures): void {
			$failures[] = $event->exception->getMessage();
		});
		dispatch(new RetriedJob(static function ($job) use (&$charges): void {
			$charges++;
			self::add($job->data[0]);
		}, [new Fenced('a')], [Counter::find(1)]));
		$this->write('UPDATE counters SET n = 10');
		$this->runNextJob();
		$this->assertSame([1, 0, 1], [$charges, DB::table('jobs')->count(), count(preg_grep('/"n" has/', $failures))]);
	}

	public function testSavesThatOverwriteNoRival(): void
	{
		$this->useDatabase('sqlite');
		$rival = fn (string $column) => $this->write("UPDATE counters SET $column = 10");
		$this->write('ALTER TABLE counters ADD other INTEGER DEFAULT 0');
		$saves = [
			'nobody has changed it' => [1, self::add(...)],
			'another column' => [1, static fn ($old) => [$rival('other'), self::add($old)]],
			'refresh()' => [11, static fn ($old) => [$rival('n'), self::add($old->refresh())]],
			'increment()' => [11, static fn ($old) => [$rival('n'), $old->increment('n')]],
			'an expression' => [11, static fn ($old) =>
				[$rival('n'), $old->forceFill(['n' => DB::raw('n + 1')])->save()]],
			'its own query' => [1, static fn ($old) => [Counter::whereKey(1)->update(['n' => 5]), self::add($old)]],
			'its own SQL' => [1, static fn ($old) => [DB::update('UPDATE counters SET n=5'), self::add($old)]],
			'its own upsert' => [1, static fn ($old) =>
				[Counter::upsert(['id' => 1, 'n' => 5, 'writes' => 0], 'id'), self::add($old)]],
			'a second object' => [1, static fn ($old) => [self::add(Counter::find(1), 5), self::add($old)]],
			'many writes first' => [1, static fn ($old) => [
				DB::transaction(static fn () =>
					array_map(static fn () => Counter::whereKey(2)->increment('n'), range(0, 1000))),
				self::add(Counter::find(1), 5),
				self::add($old),
			]],
			'a rollback' => [2, static fn ($old) => [
				$rival('other'),
				rescue(static fn () =>
					DB::transaction(static fn () => [self::add($old), throw new DomainException()]), 0, false),
				self::add($old),
			]],
		];
		foreach ($saves as $how => [$expected, $save]) {
			$this->write('UPDATE counters SET n = 0, other = 0');
			$old = Counter::find(1);
			self::fenced(static fn () => $save($old));
			$this->assertSame([$expected], $this->column('SELECT n FROM counters WHERE id = 1'), $how);
		}
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testTheDatabasesFormOfAValueIsNoChange(string $kind): void
	{
		$this->useDatabase($kind);
		Schema::create('samples', static function (Blueprint $table): void {
			$table->id();
			$table->boolean('flag');
			$table->decimal('price', 8, 2);
			$table->date('day');
			$table->timestampTz('moment');
			$table->time('clock');
			$table->char('code', 5);
			$table->uuid('token');
			$table->jsonb('data');
		});
		$values = static fn (int $n): array => [
			'flag' => $n === 1,
			'price' => $n / 3,
			'day' => now()->addDays($n),
			'moment' => "2030-01-0$n",
			'clock' => "$n:30",
			'code' => "a$n",
			'token' => strtoupper((string) Str::uuid()),
			'data' => "{\"b\":$n,\"a\":1}",
		];
		$sample = Sample::forceCreate($values(1));
		self::fenced(static fn () => $sample->forceFill($values(2))->save());
		$this->assertEquals([0.67], $this->column('SELECT price FROM samples'));

		$this->write('UPDATE samples SET price = 0.68');
		$run = static fn () => self::fenced(static fn () => $sample->forceFill($values(3))->save());
		$this->assertThrows($run, LogicException::class, '"price"');
	}

	public function testOnlyAModelFromBeforeTheLockCostsAQuery(): void
	{
		$this->useDatabase('sqlite');
		$old = Counter::find(1);
		DB::enableQueryLog();
		self::fenced(static fn () =>
			[self::add(Counter::find(2)), Note::create(['body' => 'a'])->update(['body' => 'b'])]);
		$this->assertCount(4, DB::getQueryLog());
		self::fenced(static fn () => [self::add($old), self::add($old)]);
		$this->assertCount(4 + 3, DB::getQueryLog());

		$work = static fn ($job) => [DB::flushQueryLog(), self::add($job->data)];
		$this->runSynchronously($work, [new Fenced('a')], $old);
		$this->assertCount(1, DB::getQueryLog(), 'a reloaded model');
	}

	public function testOnlyTheApplicationsListenersRemain(): void
	{
		$this->useDatabase('sqlite');
		$fail = static fn () =>
			throw new DomainException((string) Event::listen('eloquent.retrieved: *', fn () => null));
		$this->assertThrows(static fn () => self::fenced($fail), DomainException::class);
		$this->assertCount(1, Event::getListeners('eloquent.retrieved: ' . Counter::class));
		$this->assertCount(0, Event::getListeners('eloquent.created: ' . Counter::class));
	}

	public function testALockOnlyResetsTheWildcardsOfTheEventsThatItListensTo(): void
	{
		$this->useDatabase('sqlite');
		$retrieved = 'eloquent.retrieved: ' . Counter::class;
		// This also empties the cache, which is only kept while it is small.
		Event::listen('order.*', static fn () => null);
		$listeners = Event::getListeners('order.paid');
		$this->assertCount(0, Event::getListeners($retrieved));
		$this->assertCount(1, self::fenced(static fn () => Event::getListeners($retrieved)));
		$this->assertCount(0, Event::getListeners($retrieved));
		// Laravel makes new closures whenever it matches an event again.
		$this->assertSame($listeners, Event::getListeners('order.paid'));
	}

	private static function fenced(Closure $work, string $name = 'a'): mixed
	{
		return (new Fenced($name))->run($work);
	}

	private static function add(Model $counter, int $step = 1): void
	{
		$counter->forceFill(['n' => $counter->n + $step])->save();
	}

	private function write(string $sql): void
	{
		$this->database->pdo->exec($sql);
	}
}

class Sample extends Model
{
	public $timestamps = false;
}

class RetriedJob extends ScriptedJob
{
	public int $tries = 3;
}
