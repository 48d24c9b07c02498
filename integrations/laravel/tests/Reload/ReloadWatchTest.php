<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use App\Models\Note;
use Closure;
use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Database\Eloquent\Builder;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\Pivot;
use Illuminate\Pipeline\Pipeline;
use Illuminate\Queue\SerializesModels;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Str;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Teams\Arguments;
use RuntimeException;

require_once __DIR__ . '/../Teams/load.php';

/** The reload repeats the restorations that it has seen, and compares the models that it may have missed. */
final class ReloadWatchTest extends DatabaseTestCase
{
	private const INCREMENT = 'UPDATE counters SET n = n + 10';

	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('sqlite');
		WarmBuilder::$results = OwnCacheCarrier::$models = [];
	}

	public function testAKeyThatIsAnObjectAnEnumOrSeveralColumns(): void
	{
		$this->write('CREATE TABLE cards (id TEXT, n INTEGER)');
		foreach ([Str::uuid(), Str::ulid()] as $id) {
			$card = ObjectKeyCard::forceCreate(['id' => $id, 'n' => 0]);
			$this->assertSame(10, $this->seenAfter($card, 'UPDATE cards SET n = 10')->n);
		}
		$this->assertSame(10, $this->seenAfter(EnumKeyCounter::find(1), self::INCREMENT)->n);

		$this->write("INSERT INTO notes VALUES (1, 'a', 1)");
		$change = "UPDATE notes SET body = body || 'b'";
		$this->assertSame('ab', $this->seenAfter(EnumKeyCounter::with('pairs')->find(1), $change)->pairs[0]->body);
		$early = fn ($counter) => [$counter->pairs, $this->write($change)];
		$this->assertSame('abb', $this->seenAfter(EnumKeyCounter::find(1), $early)->pairs[0]->body);
	}

	public function testAModelWhoseOwnQueueIdHasMoreColumnsThanItsKey(): void
	{
		$this->write("INSERT INTO notes VALUES (1, 'a', 1), (2, 'b', 1)");
		$notes = new Arguments(OwnIdNote::orderBy('id')->get()->all());
		$seen = $this->seenAfter($notes, 'UPDATE notes SET id = id + 10');
		$this->assertSame([11, 12], array_column($seen->all(), 'id'));
	}

	public function testAModelWithAConnectionOfItsOwnIsCompared(): void
	{
		PrivateCounter::$db = app('db.factory')->make(config('database.connections.main'), 'main');
		try {
			$run = fn () => $this->seenAfter(PrivateCounter::find(1), self::INCREMENT);
			$this->assertThrows($run, RuntimeException::class, 'differs from the database');
		} finally {
			PrivateCounter::$db = null;
		}
	}

	public function testASuffixOfTheConnectionsNameHidesNoModel(): void
	{
		$early = fn ($both) => [$both->all()[1]->setConnection('main::write'), $this->write(self::INCREMENT)];
		$seen = $this->seenAfter(new Arguments(Counter::all()->all()), $early);
		$this->assertSame([10, 10], array_column($seen->all(), 'n'));
	}

	public function testEachPropertyIsReloadedOnItsOwnConnection(): void
	{
		$pair = new TwoCounters(Counter::on('second')->find(1), Counter::find(1)->setConnection(null));
		$seen = $this->seenAfter($pair, self::INCREMENT);
		$this->assertSame([10, 10], [$seen->first->n, $seen->second->n]);
	}

	public function testAPivotWithoutAnId(): void
	{
		$this->write('CREATE TABLE links (a INT, b INT, n INT); INSERT INTO links VALUES (1, 1, 0), (1, 2, 5)');
		$links = Counter::find(1)->belongsToMany(Counter::class, 'links', 'a', 'b')->using(KeylessLink::class);
		$pivot = $links->withPivot('n')->first()->pivot;
		$this->assertSame(10, $this->seenAfter($pivot, 'UPDATE links SET n = n + 10')->n);
	}

	public function testModelsThatEloquentDoesNotAnnounce(): void
	{
		$warm = new Arguments([WarmCounter::find(1), [WarmCounter::find(1)]]);
		unserialize(serialize($warm));
		$seen = $this->seenAfter($warm, self::INCREMENT)->all();
		$this->assertSame([10, 0], [$seen[0]->n, $seen[1][0]->n], 'from a cache, beside a snapshot');

		Counter::retrieved(static fn (): bool => false);
		$this->assertSame(20, $this->seenAfter(Counter::find(1), self::INCREMENT)->n);
	}

	public function testAnObjectThatReplacesItsIdentifiersByReference(): void
	{
		$seen = $this->seenAfter(new ByReference([Counter::find(1), [Counter::find(1)]]), self::INCREMENT)->all;
		$this->assertSame([10, 0], [$seen[0]->n, $seen[1][0]->n]);
	}

	public function testWhatMiddlewareHasReadStaysWhateverTheJobsTextsSay(): void
	{
		$read = fn ($job, $next) => [
			array_map(static fn () => Note::count(), range(0, 250)),
			$job->data = WarmCounter::selectRaw('id, n - 1 as n')->find(1),
			$next($job),
		];
		foreach (['harmless', serialize(new ModelIdentifier(WarmCounter::class, 1, [], null))] as $text) {
			$this->assertSame(-1, $this->runSynchronously(fn ($job) => $job->data->n, [$read, new Fenced('a')], $text));
		}
	}

	public function testAModelThatMayBeRestoredUnseenIsComparedAndNotGuessedAt(): void
	{
		unserialize(serialize($carrier = new OwnCacheCarrier(Counter::find(1))));
		$this->assertSame(0, $this->seenAfter($carrier, self::INCREMENT . ' WHERE id = 2')->counter->n);
		$run = fn () => $this->seenAfter($carrier, self::INCREMENT);
		$this->assertThrows($run, RuntimeException::class, 'differs from the database');
	}

	public function testAJobThatAnotherOneUnpacks(): void
	{
		$rival = fn ($job, $next) => [$this->write(self::INCREMENT), $next($job)];
		$inner = serialize(new ScriptedJob(fn () => null, [], Counter::find(1)));
		$unpack = fn (int $queries) => static function ($outer) use ($rival, $queries): int {
			array_map(static fn () => Note::count(), range(1, $queries));
			$pipeline = app(Pipeline::class)->send(unserialize($outer->data)->setJob($outer->job));
			return $pipeline->through([$rival, new Fenced('a')])->then(static fn ($job) => $job->data->n)[1];
		};
		$this->assertSame(10, $this->runSynchronously($unpack(1), [], $inner));

		$afterTheWatch = fn () => $this->runSynchronously($unpack(5), [], $inner);
		$this->assertThrows($afterTheWatch, RuntimeException::class, 'differs from the database');
	}

	/** As SkipIfBatchCancelled does with a batch's callbacks. */
	public function testWhatMiddlewareUnserializesForItselfLeavesASnapshotAlone(): void
	{
		$other = serialize(new Arguments([Counter::find(1)]));
		$seen = $this->seenAfter([Counter::find(1)], fn () => [$this->write(self::INCREMENT), unserialize($other)]);
		$this->assertSame(0, $seen[0]->n);
	}

	public function testAnEmptiedObjectHidesNoLaterRestoration(): void
	{
		$data = [
			new Emptying(new UntypedCarrier(Counter::find(2))),
			new Arguments([Counter::find(1)]),
		];
		$this->assertSame(10, $this->seenAfter($data, self::INCREMENT)[1]->all()[0]->n);
	}

	public function testTheCallersOwnObjectsAreNoRestoredOnes(): void
	{
		$work = function ($outer): int {
			$this->write(self::INCREMENT);
			Bus::dispatchNow(new ScriptedJob(fn ($job) => $job->data->n, [new Fenced('a')], $outer->data));
			return ScriptedJob::$result;
		};
		$this->assertSame(0, $this->runSynchronously($work, [], Counter::find(1)));
	}

	public function testAClonedJobAndMembersThatMiddlewareHasRegrouped(): void
	{
		$clone = fn ($job, $next) => [$this->write(self::INCREMENT), $next(clone $job)];
		$seen = $this->runSynchronously(fn ($job) => $job->data, [$clone, new Fenced('a')], Counter::find(1));
		$this->assertSame(10, $seen->n);

		$group = fn ($job, $next) =>
			[$job->data = $job->data->groupBy('id'), $this->write(self::INCREMENT), $next($job)];
		$look = fn ($job) => $job->data[1][0]->n;
		$this->assertSame(20, $this->runSynchronously($look, [$group, new Fenced('a')], Counter::all()));
	}

	public function testAMissingRowOnlyStopsAJobThatStillHasItsModel(): void
	{
		$replace = fn ($job, $next) => [$job->data = Counter::find(2), Counter::destroy(1), $next($job)];
		$seen = $this->runSynchronously(fn ($job) => $job->data, [$replace, new Fenced('a')], Counter::find(1));
		$this->assertSame(2, $seen->id);
	}

	public function testTheReloadNeitherUnserializesNorDecrypts(): void
	{
		$code = implode(array_map(php_strip_whitespace(...), glob(__DIR__ . '/../../src/Reload/*.php')));
		$this->assertStringContainsString('class QueuedModels', $code);
		$this->assertDoesNotMatchRegularExpression('/\b(unserialize|decrypt\w*)\s*\(/', $code);
	}

	private function write(string $sql): void
	{
		$this->database->pdo->exec($sql);
	}

	private function seenAfter(mixed $data, Closure|string $early): mixed
	{
		$earlier = fn ($job, $next) => [is_string($early) ? $this->write($early) : $early($job->data), $next($job)];
		return $this->runSynchronously(fn ($job) => $job->data, [$earlier, new Fenced('a')], $data);
	}
}

class ObjectKeyCard extends Model
{
	public $incrementing = false;

	public $timestamps = false;

	protected $table = 'cards';

	protected $keyType = 'string';
}

enum CounterKey: int
{
	case First = 1;
}

class EnumKeyCounter extends Counter
{
	public $incrementing = false;

	protected $table = 'counters';

	protected $casts = ['id' => CounterKey::class];

	public function pairs()
	{
		return $this->hasMany(PairKeyNote::class, 'counter_id', 'one');
	}

	public function getOneAttribute(): int
	{
		return 1;
	}
}

class PairKeyNote extends Note
{
	public $incrementing = false;

	protected $table = 'notes';

	protected $primaryKey = ['counter_id', 'id'];
}

class OwnIdNote extends Note
{
	protected $table = 'notes';

	protected $primaryKey = 'counter_id';

	public function getQueueableId()
	{
		return "$this->counter_id/$this->body";
	}

	public function newQueryForRestoration($ids)
	{
		return $this->newQuery()->whereRaw("counter_id || '/' || body = ?", [$ids]);
	}
}

class PrivateCounter extends Counter
{
	public static mixed $db;

	protected $table = 'counters';

	public static function resolveConnection($connection = null)
	{
		return self::$db;
	}
}

class UntypedCarrier
{
	use SerializesModels;

	public function __construct(public $counter)
	{
	}
}

class Emptying
{
	public function __construct(public UntypedCarrier $carrier)
	{
	}

	public function __wakeup(): void
	{
		$this->carrier->counter = null;
	}
}

class TwoCounters
{
	use SerializesModels;

	public function __construct(public Counter $first, public Counter $second)
	{
	}
}

class KeylessLink extends Pivot
{
	protected $table = 'links';
}

class WarmBuilder extends Builder
{
	public static array $results = [];

	public function get($columns = ['*'])
	{
		return unserialize(self::$results[$this->toRawSql()] ??= serialize(parent::get($columns)));
	}
}

class WarmCounter extends Counter
{
	protected $table = 'counters';

	public function newEloquentBuilder($query)
	{
		return new WarmBuilder($query);
	}
}

class OwnCacheCarrier
{
	use SerializesModels;

	public static array $models = [];

	public function __construct(public Counter $counter)
	{
	}

	public function restoreModel($value)
	{
		return clone (self::$models[$value->id] ??= Counter::findOrFail($value->id));
	}
}

/** Restores its arguments as lorisleiva/laravel-actions does. */
class ByReference
{
	use SerializesModels {
		__unserialize as restoreProperties;
	}

	public function __construct(public array $all)
	{
	}

	public function __serialize()
	{
		return ['all' => array_map($this->getSerializedPropertyValue(...), $this->all)];
	}

	public function __unserialize(array $values)
	{
		$this->restoreProperties($values);
		array_walk($this->all, fn (&$value) => $value = $this->getRestoredPropertyValue($value));
	}
}
