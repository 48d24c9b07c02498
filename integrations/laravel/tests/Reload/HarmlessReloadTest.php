<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Models\Counter;
use App\Models\Note;
use Closure;
use Illuminate\Database\Eloquent\Builder;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Query\Builder as QueryBuilder;
use Illuminate\Database\QueryException;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Support\Arr;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RuntimeException;

require_once __DIR__ . '/../Teams/load.php';

/** Correct programs that a reload can break, by doing too little or too much. */
final class HarmlessReloadTest extends DatabaseTestCase
{
	private const INCREMENT = 'UPDATE counters SET n = n + 10';

	/** Off where a schema has no fence table, or the user cannot write to it. */
	private bool $fences = true;

	protected function tearDown(): void
	{
		CachingBuilder::$results = RememberingQuery::$results = [];
		parent::tearDown();
	}

	#[TestWith(['1e3', '1000'])]
	#[TestWith(['007', '7'])]
	#[TestWith(['1.10', '1.1'])]
	public function testTextsThatAreTheSameNumberDiffer(string $old, string $new): void
	{
		$this->useDatabase('sqlite');
		$this->write("INSERT INTO notes VALUES (1, '$old', 1)");
		$this->assertSame($new, $this->seenAfter(Note::find(1), "UPDATE notes SET body = '$new'")->body);
	}

	#[TestWith(['mysql', 'mysql'])]
	#[TestWith(['mysql', 'mariadb'])]
	public function testInATransactionTheRowsAreCurrentAndNoOtherJobCanShareThem(string $kind, string $driver): void
	{
		$this->useDatabase($kind, ['driver' => $driver]);
		$this->write("INSERT INTO notes VALUES (1, 'a', 1)");
		$this->beginOnMysql();
		$note = Note::with('counter')->find(1);
		$this->recordEarlierHolder();
		$note = $this->seenAfter($note, self::INCREMENT);
		$this->assertSame(10, $note->counter->n);
		$share = str_contains($this->column('SELECT VERSION()')[0], 'MariaDB') ? 'LOCK IN SHARE MODE' : 'FOR SHARE';
		foreach (['notes', 'counters'] as $table) {
			$read = fn () => $this->column("SELECT id FROM $table WHERE id = 1 $share NOWAIT");
			$this->assertThrows($read, PDOException::class, 'ock');
		}
	}

	#[TestWith(['mysql'])]
	public function testTransactionsThatShareARowThroughAForeignKeyDoNotWaitForEachOther(string $kind): void
	{
		$this->useDatabase($kind);
		$this->write('CREATE TABLE orders (counter_id INT, FOREIGN KEY (counter_id) REFERENCES counters (id))');
		$this->beginOnMysql();
		$counter = Counter::find(1);
		$this->recordEarlierHolder();
		$this->write(self::INCREMENT);
		$this->database->pdo->beginTransaction();
		$this->write('INSERT INTO orders VALUES (1)');
		DB::insert('INSERT INTO orders VALUES (1)');
		$seen = $this->seenAfter($counter, fn () => null);
		$this->database->pdo->commit();
		DB::commit();
		$this->assertSame([10, [1, 1]], [$seen->n, $this->column('SELECT counter_id FROM orders')]);
	}

	#[TestWith(['mysql'])]
	public function testBehindAWriterTheReloadWaitsForAnExclusiveLock(string $kind): void
	{
		$this->useDatabase($kind);
		$this->beginOnMysql();
		$counter = Counter::find(1);
		$this->recordEarlierHolder();
		$this->database->pdo->beginTransaction();
		try {
			$run = fn () => $this->seenAfter($counter, self::INCREMENT);
			$this->assertThrows($run, QueryException::class, 'limit 1 for update)');
		} finally {
			$this->database->pdo->rollBack();
		}
	}

	#[TestWith(['mysql'])]
	public function testAUserWhoMayOnlyReadGetsCurrentRows(string $kind): void
	{
		$this->useDatabase($kind);
		$this->fences = false;
		$this->write("CREATE USER reader@localhost; GRANT SELECT ON {$this->database->name}.* TO reader@localhost");
		try {
			config(['database.connections.main.username' => 'reader']);
			DB::purge();
			$this->beginOnMysql();
			$this->assertSame(10, $this->seenAfter(Counter::find(1), self::INCREMENT)->n);
		} finally {
			$this->write('DROP USER reader@localhost');
		}
	}

	#[TestWith(['mysql', ['USE {own}']])]
	#[TestWith(['mysql', ['USE {other}', 'USE `{own}`']])]
	#[TestWith(['pgsql', ['SET search_path TO public']])]
	#[TestWith(['pgsql', ['SET search_path TO {other}', 'RESET search_path']])]
	#[TestWith(['pgsql', ["SELECT set_config('search_path', 'public', false)"]])]
	public function testAStatementThatSelectsTheSameSchemaIsNoSwitch(string $kind, array $statements): void
	{
		$this->useDatabase($kind);
		$names = ['{own}' => $this->database->name, '{other}' => $this->otherSchema()];
		foreach ([10, 20] as $expected) {
			$counter = $this->seenAfter(Counter::find(1), fn () => [
				array_map(static fn (string $sql) => DB::unprepared(strtr($sql, $names)), $statements),
				$this->write(self::INCREMENT),
			]);
			$this->assertSame($expected, $counter->n);
		}
		$this->assertFileDoesNotExist($this->environment()['TEST_LOG']);
	}

	#[TestWith(['mysql', 'USE'])]
	#[TestWith(['pgsql', 'SET search_path TO'])]
	#[TestWith(['pgsql', '/* tenant */ SET search_path TO'])]
	public function testTheSchemaThatCountsIsTheOneOfTheRestoration(string $kind, string $select): void
	{
		$this->useDatabase($kind);
		[$own, $other] = [$kind === 'mysql' ? $this->database->name : 'public', $this->otherSchema()];
		$this->fences = false;
		// Before the first job with models, no statement is noticed.
		Event::listen(JobProcessing::class, static fn () => DB::unprepared("$select $other"));
		$this->assertSame(77, $this->seenAfter(Counter::find(1), fn () => DB::unprepared("$select $own"))->n);
		$this->assertSame(78, $this->seenAfter(Counter::find(1), fn () => [
			DB::unprepared("$select $other"),
			DB::update('UPDATE counters SET n = 78'),
		])->n);
	}

	public function testARelationFromAnotherSchemaStaysAfterTheWayBack(): void
	{
		$this->useDatabase('pgsql');
		$other = $this->otherSchema();
		$this->write("INSERT INTO notes VALUES (1, 'a', 1)");
		$note = $this->seenAfter(Note::find(1), fn (Note $note) => [
			DB::statement("SET search_path TO $other"),
			$note->counter,
			DB::statement('RESET search_path'),
			$this->write("UPDATE notes SET body = 'b'"),
		]);
		$this->assertSame(['b', 77], [$note->body, $note->counter->n]);
	}

	public function testAskingForTheSchemaLeavesATransactionAsItIs(): void
	{
		$this->useDatabase('pgsql', ['search_path' => 'public']);
		$counter = $this->seenAfter(Counter::find(1), function (): void {
			$this->write(self::INCREMENT);
			DB::enableQueryLog();
			DB::beginTransaction();
			DB::unprepared('SET LOCAL search_path TO public');
			DB::unprepared('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE');
			$this->assertCount(2, DB::getQueryLog());
		});
		$this->assertSame(10, $counter->n);
	}

	#[TestWith([HidingSettings::class])]
	#[TestWith([SyncingSettings::class])]
	#[TestWith([FillingSettings::class])]
	public function testAModelThatUnpacksJsonGainsAndLosesAttributes(string $class): void
	{
		$this->useDatabase('sqlite');
		$this->write('CREATE TABLE settings (id INTEGER PRIMARY KEY, data TEXT)');
		$this->write("INSERT INTO settings VALUES (1, NULL); INSERT INTO notes VALUES (1, 'a', 1)");
		$theirs = 'UPDATE settings SET data = \'{"plan":"pro","home_country":"fr"}\'';
		SettingsNote::$related = $class;
		$places = [
			'restored' => fn () => $this->seenAfter($class::find(1), $theirs),
			'queued relation' => fn () => $this->seenAfter(SettingsNote::with('settings')->find(1), $theirs)->settings,
			'early relation' => fn () => $this->seenAfter(SettingsNote::find(1), fn ($note) => [
				$note->settings,
				$this->write($theirs),
			])->settings,
		];
		foreach ($places as $place => $seen) {
			$this->write('UPDATE settings SET data = \'{"plan":"free","trial_country":"de"}\'');
			[$settings, $fresh] = [$seen(), $class::find(1)];
			$this->assertEquals($fresh->getAttributes(), $settings->getAttributes(), $place);
			$this->assertEquals($fresh->getRawOriginal(), $settings->getRawOriginal(), $place);
			$settings->forceFill(['mine' => 1])->save();
			$stored = json_decode($this->column('SELECT data FROM settings')[0], true);
			$this->assertEquals(['plan' => 'pro', 'home_country' => 'fr', 'mine' => 1], $stored, $place);
		}

		$settings = $this->seenAfter($class::find(1), fn ($settings) => [
			$settings->forceFill(['notes_count' => 1])->syncOriginalAttribute('notes_count'),
			$settings->unsaved = 1,
			$this->write($theirs),
		]);
		$this->assertSame([1, 1], [$settings->notes_count, $settings->unsaved]);
	}

	public function testOtherAttributesNeitherComeNorGo(): void
	{
		$this->useDatabase('sqlite');
		$this->write('INSERT INTO notes VALUES (1, \'{"role":1}\', 1)');
		$note = $this->seenAfter(Note::find(1), fn (Note $note) => [
			$note->role = 'mine',
			$note->loadSum('counter as total', 'n'),
			$note->load(['counter' => fn ($query) => $query->selectRaw('id, n, 5 as five')]),
			$this->write(self::INCREMENT),
		]);
		$this->assertSame(['mine', 0], [$note->role, $note->total]);
		$this->assertSame(['id' => 1, 'n' => 10, 'five' => 5], $note->counter->getAttributes());
	}

	public function testATextThatLooksLikeJsonAddsNoColumn(): void
	{
		$this->useDatabase('sqlite');
		$this->write('INSERT INTO notes VALUES (1, \'{"counter_id":1}\', 1)');
		$choose = fn (Counter $counter) => $counter->setRelation('note', Note::select('id', 'body')->find(1));
		$note = $this->seenAfter(Counter::find(1), $choose)->note;
		$this->assertSame(['id' => 1, 'body' => '{"counter_id":1}'], $note->getAttributes());

		$this->write('UPDATE notes SET body = \'{"counter_count":0}\'');
		$count = fn (Note $note) => [$note->loadCount('counter'), $this->write("UPDATE notes SET body = 'a'")];
		$this->assertSame(1, $this->seenAfter(Note::find(1), $count)->counter_count, 'and removes no aggregate');
	}

	#[TestWith([CachedCounter::class])]
	#[TestWith([RememberedCounter::class])]
	public function testAQueryCacheIsNotBelieved(string $class): void
	{
		$this->useDatabase('sqlite');
		$this->assertSame(10, $this->seenAfter($class::find(1), self::INCREMENT)->n);
		$this->assertSame(0, $class::find(1)->n, 'the cache is on');

		$counters = $this->seenAfter($class::all(), self::INCREMENT . '; DELETE FROM counters WHERE id = 2');
		$this->assertSame([1 => 20], $counters->pluck('n', 'id')->all());

		$run = fn () => $this->seenAfter($class::find(1), 'DELETE FROM counters');
		$this->assertThrows($run, RuntimeException::class, 'was deleted');
	}

	public function testTheRelationsOfACachedModel(): void
	{
		$this->useDatabase('sqlite');
		$this->write("INSERT INTO notes VALUES (1, 'a', 1)");
		$note = $this->seenAfter(CachedNote::with('counter')->find(1), self::INCREMENT);
		$this->assertSame(10, $note->counter->n);
		$note = $this->seenAfter(CachedNote::with('counter')->find(1), 'UPDATE notes SET counter_id = 2');
		$this->assertSame(2, $note->counter->id);

		CachingBuilder::$results = [];
		$counter = CachedCounter::find(1)->load('notes');
		$counter = $this->seenAfter($counter, "INSERT INTO notes VALUES (2, 'b', 1)");
		$this->assertSame([2], $counter->notes->modelKeys(), 'a list that is not cached gets new members');
	}

	public function testAModelWithoutACacheCostsOneQuery(): void
	{
		$this->useDatabase('sqlite');
		$counter = $this->seenAfter(DerivedCounter::find(1), fn () => [
			$this->write(self::INCREMENT),
			DB::enableQueryLog(),
		]);
		$this->assertSame([20, 1], [$counter->n, count(DB::getQueryLog())]);
	}

	private function beginOnMysql(): void
	{
		DB::unprepared('SET @a = 0 /*M!110602 , innodb_snapshot_isolation = OFF */');
		DB::statement('SET SESSION innodb_lock_wait_timeout = 1');
		DB::beginTransaction();
	}

	/** Its counters are at 77. */
	private function otherSchema(): string
	{
		if ($this->database->kind === 'pgsql') {
			$this->write('CREATE SCHEMA other; CREATE TABLE other.counters AS SELECT 1 AS id, 77 AS n');
			return 'other';
		}
		$other = new CounterDatabase('mysql');
		$other->pdo->exec('UPDATE counters SET n = 77');
		return $other->name;
	}

	private function write(string $sql): void
	{
		$this->database->pdo->exec($sql);
	}

	/** @param Closure|string $early what happens between the restoration and the lock, or another writer's SQL */
	private function seenAfter(mixed $data, Closure|string $early): mixed
	{
		$earlier = fn ($job, $next) => [is_string($early) ? $this->write($early) : $early($job->data), $next($job)];
		$lock = (new Fenced('a'))->fenceWrites($this->fences);
		return $this->runSynchronously(fn ($job) => $job->data, [$earlier, $lock], $data);
	}
}

abstract class PackedSettings extends Model
{
	public $timestamps = false;

	protected $table = 'settings';

	protected function pack(): void
	{
		$data = json_encode(Arr::except($this->getAttributes(), ['id', 'data']));
		$this->setRawAttributes(['id' => $this->id, 'data' => $data]);
	}
}

/** Keeps no trace of its column. */
class HidingSettings extends PackedSettings
{
	protected static function booted(): void
	{
		static::retrieved(static function (self $one): void {
			$one->setRawAttributes(['id' => $one->id] + json_decode($one->data ?? '[]', true), sync: true);
		});
		static::saving(static fn (self $one) => $one->pack());
	}
}

/** Has no listeners, and leaves the unpacked attributes dirty. */
class FillingSettings extends PackedSettings
{
	public function newFromBuilder($attributes = [], $connection = null)
	{
		$model = parent::newFromBuilder($attributes, $connection);
		return $model->forceFill(json_decode($model->data ?? '[]', true));
	}

	public function save(array $options = [])
	{
		$this->pack();
		return parent::save($options);
	}
}

class SyncingSettings extends FillingSettings
{
	public function newFromBuilder($attributes = [], $connection = null)
	{
		return parent::newFromBuilder($attributes, $connection)->syncOriginal()->setAttribute('data', null);
	}
}

class SettingsNote extends Note
{
	public static string $related;

	protected $table = 'notes';

	public function settings()
	{
		return $this->belongsTo(self::$related, 'counter_id');
	}
}

/** Caches models. */
class CachingBuilder extends Builder
{
	public static array $results = [];

	public function get($columns = ['*'])
	{
		return unserialize(self::$results[$this->toRawSql()] ??= serialize(parent::get($columns)));
	}
}

/** Caches rows. */
class RememberingQuery extends QueryBuilder
{
	public static array $results = [];

	protected function runSelect()
	{
		return self::$results[$this->toRawSql()] ??= parent::runSelect();
	}
}

class CachedCounter extends Counter
{
	protected $table = 'counters';

	public function newEloquentBuilder($query)
	{
		return new CachingBuilder($query);
	}

	public function notes()
	{
		return $this->hasMany(Note::class, 'counter_id');
	}
}

class RememberedCounter extends Counter
{
	protected $table = 'counters';

	protected function newBaseQueryBuilder()
	{
		return new RememberingQuery($this->getConnection());
	}
}

class CachedNote extends Note
{
	protected $table = 'notes';

	public function newEloquentBuilder($query)
	{
		return new CachingBuilder($query);
	}

	public function counter()
	{
		return $this->belongsTo(CachedCounter::class, 'counter_id');
	}
}

/** No table has its name, and its query changes a column. */
class DerivedCounter extends Counter
{
	public function newModelQuery()
	{
		return parent::newModelQuery()->fromSub('select id, 2 * n as n from counters', $this->getTable());
	}
}
