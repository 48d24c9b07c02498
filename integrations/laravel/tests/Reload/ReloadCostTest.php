<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Models\Counter;
use App\Models\Note;
use Closure;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Queue\SerializesModels;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;

/** The reload holds the lock, so its queries must not grow with a collection, and its work must only grow linearly. */
final class ReloadCostTest extends DatabaseTestCase
{
	private const ROWS = 30;

	private int $queries = 0;

	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('sqlite');
		// Each counter has the note with its own ID.
		$this->database->pdo->exec('DELETE FROM counters; DROP TABLE notes');
		$this->database->pdo->exec('CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT, counter_id INT)');
		foreach (range(1, self::ROWS) as $id) {
			$this->database->pdo->exec("INSERT INTO counters (id, n, writes) VALUES ($id, 0, 0)");
			$this->database->pdo->exec("INSERT INTO notes VALUES ($id, 'old', $id)");
		}
	}

	public function testTheParentsThatMiddlewareHasLoaded(): void
	{
		$notes = $this->seenAfter(Note::all(), fn ($notes) => $notes->load('counter'), 'UPDATE counters SET n = id');
		$this->assertSame(range(1, self::ROWS), $notes->pluck('counter.n')->all());
		$this->assertSame(2, $this->queries);
	}

	public function testTheChildrenThatMiddlewareHasLoaded(): void
	{
		$rival = "UPDATE notes SET body = 'new'; DELETE FROM notes WHERE id > 2";
		$counters = $this->seenAfter(Counter::all(), fn ($counters) => $counters->load('notes'), $rival);
		$this->assertSame(['new', 'new'], $counters->flatMap->notes->pluck('body')->all());
		$this->assertSame(2, $this->queries);
	}

	public function testNestedRelationsThatMiddlewareHasLoaded(): void
	{
		$load = fn ($notes) => $notes->load('counter.notes.counter');
		$notes = $this->seenAfter(Note::all(), $load, 'UPDATE counters SET n = id');
		$this->assertSame(range(1, self::ROWS), $notes->map(fn ($note) => $note->counter->notes[0]->counter->n)->all());
		$this->assertSame(3, $this->queries);
	}

	public function testParentsThatHaveBeenReplaced(): void
	{
		$rival = 'UPDATE notes SET counter_id = counter_id + 1';
		$notes = $this->seenAfter(Note::all(), fn ($notes) => $notes->load('counter'), $rival);
		$this->assertSame([...range(2, self::ROWS), null], $notes->pluck('counter.id')->all());
		$this->assertSame(3, $this->queries);
	}

	public function testChildrenThatWereMissing(): void
	{
		$this->database->pdo->exec('DELETE FROM notes');
		$load = fn ($counters) => $counters->load(['note' => fn ($query) => $query->where('body', 'a')]);
		$rival = "INSERT INTO notes VALUES (7, 'a', 2), (8, 'b', 3)";
		$counters = $this->seenAfter(CounterWithNote::all(), $load, $rival);
		$this->assertSame([2 => 7], $counters->pluck('note.id', 'id')->filter()->all());
		$this->assertSame(2, $this->queries);
	}

	public function testALazyRelationThatDependsOnItsModelIsNotLoadedEagerly(): void
	{
		$load = fn ($counters) => $counters->each(fn ($counter) => $counter->namesake);
		$counters = $this->seenAfter(CounterWithNote::all(), $load, 'UPDATE notes SET body = id WHERE id IN (2, 3)');
		$this->assertSame([2 => 2, 3 => 3], $counters->pluck('namesake.id', 'id')->filter()->all());
	}

	public function testARestoredRelationThatMiddlewareHasNarrowed(): void
	{
		$load = fn ($counters) => $counters->load(['notes' => fn ($query) => $query->where('body', 'new')]);
		$counters = $this->seenAfter(CounterWithNotes::all(), $load, "UPDATE notes SET body = 'new' WHERE id < 3");
		$this->assertSame([1, 2], $counters->flatMap->notes->pluck('id')->all());
		$this->assertSame(3, $this->queries);
	}

	public function testAHugeCollectionIsReadInParts(): void
	{
		$this->database->pdo->exec('WITH RECURSIVE ids (id) AS (SELECT MAX(id) + 1 FROM notes UNION '
			. "SELECT id + 1 FROM ids WHERE id < 10002) INSERT INTO notes SELECT id, 'old', 1 FROM ids");
		$rival = "UPDATE notes SET body = 'new' WHERE id IN (1, 10002); DELETE FROM notes WHERE id = 2";
		$notes = $this->seenAfter(Note::all(), fn () => null, $rival);
		$this->assertSame([1, 10002], $notes->where('body', 'new')->pluck('id')->all());
		$this->assertSame([10001, 2], [count($notes), $this->queries]);
	}

	public function testMembersThatShareAParent(): void
	{
		$this->database->pdo->exec('UPDATE notes SET counter_id = 1');
		$this->assertLinear(function (int $size): void {
			$this->database->pdo->exec("DELETE FROM notes WHERE id > $size");
			$notes = $this->seenAfter(NoteWithFamily::all(), fn () => null, "UPDATE counters SET n = $size");
			$this->assertSame($size, $notes->last()->counter->n);
		});
	}

	public function testCollectionsThatShareAMember(): void
	{
		$this->assertLinear(function (int $size): void {
			$pair = fn (int $id) => new NoteList(CountedNote::findMany([1, $id]));
			$rival = "UPDATE notes SET body = '$size'";
			$lists = $this->seenAfter(array_map($pair, range(2, $size)), fn () => null, $rival);
			$bodies = collect($lists)->flatMap->notes->pluck('body');
			$this->assertSame([$size => 2 * ($size - 1)], $bodies->countBy()->all());
		});
	}

	/** @param Closure(int): void $run */
	private function assertLinear(Closure $run): void
	{
		$run(self::ROWS);
		$calls = CountedNote::$calls;
		$run(self::ROWS / 3);
		$this->assertGreaterThan(0, CountedNote::$calls);
		$this->assertLessThan(4 * CountedNote::$calls, $calls);
	}

	private function seenAfter(mixed $data, Closure $load, string $rival): mixed
	{
		$early = function (object $job, Closure $next) use ($load, $rival): mixed {
			$load($job->data);
			$this->database->pdo->exec($rival);
			CountedNote::$calls = 0;
			DB::flushQueryLog();
			DB::enableQueryLog();
			return $next($job);
		};
		$work = function (object $job): mixed {
			$this->queries = count(DB::getQueryLog());
			return $job->data;
		};
		return $this->runSynchronously($work, [$early, new Fenced('a')], $data);
	}
}

class CounterWithNote extends Counter
{
	protected $table = 'counters';

	public function note()
	{
		return $this->hasOne(Note::class, 'counter_id');
	}

	public function namesake()
	{
		return $this->note()->where('body', (string) $this->id);
	}
}

class CounterWithNotes extends Counter
{
	protected $table = 'counters';

	protected $with = ['notes'];

	public function notes()
	{
		return $this->hasMany(CountedNote::class, 'counter_id');
	}
}

class CountedNote extends Note
{
	/** How often something has looked at such a model. */
	public static int $calls = 0;

	protected $table = 'notes';

	public function getRelations(): array
	{
		self::$calls++;
		return parent::getRelations();
	}
}

class NoteWithFamily extends CountedNote
{
	protected $with = ['counter'];

	public function counter()
	{
		return $this->belongsTo(CounterWithNotes::class);
	}
}

class NoteList
{
	use SerializesModels;

	public function __construct(public Collection $notes)
	{
	}
}
