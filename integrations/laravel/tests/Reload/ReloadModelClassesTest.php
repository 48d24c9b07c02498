<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Models\Counter;
use App\Models\Note;
use Closure;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\ModelNotFoundException;
use Illuminate\Database\Eloquent\Relations\Pivot;
use Illuminate\Queue\SerializesModels;
use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;

/** The reload of models whose classes inherit from each other, or choose their table, connection or key. */
final class ReloadModelClassesTest extends DatabaseTestCase
{
	public function testASubclassWithItsOwnTableDoesNotGetTheRowOfItsParentClass(): void
	{
		$this->useDatabase('sqlite');
		$this->write('CREATE TABLE archive (id INTEGER, n INTEGER); INSERT INTO archive VALUES (1, 77)');
		$seen = $this->seenAfter(new ModelPair(ArchivedCounter::find(1), Counter::find(1)), fn () => null);
		$this->assertSame([77, 0], [$seen->first->n, $seen->second->n]);

		$seen = $this->seenAfter(new ModelPair(Counter::find(1)), function (ModelPair $pair): void {
			$pair->second = ArchivedCounter::find(1);
			$this->write('UPDATE counters SET n = 10');
		});
		$this->assertSame([10, 77], [$seen->first->n, $seen->second->n]);

		$pair = new ModelPair(Counter::all(), ArchivedCounter::all());
		$seen = $this->seenAfter($pair, fn () => $this->write('DELETE FROM counters'));
		$this->assertSame([[], [1]], [$seen->first->modelKeys(), $seen->second->modelKeys()]);
	}

	public function testASubclassKeepsItsOwnRelation(): void
	{
		$this->useDatabase('sqlite');
		$this->write("INSERT INTO notes (body, counter_id) VALUES ('open', 1), ('private', 1)");
		$pair = new ModelPair(PublicCounter::with('notes')->find(1), Counter::with('notes')->find(1));
		$seen = $this->seenAfter($pair, fn () => null);
		$this->assertSame([1, 2], [$seen->first->notes->count(), $seen->second->notes->count()]);
	}

	public function testAModelThatIsRestoredAsASubclassIsReloaded(): void
	{
		$this->useDatabase('sqlite');
		$queued = (new TypedCounter())->forceFill(['id' => 1]);
		$seen = $this->seenAfter($queued, fn () => $this->write('UPDATE counters SET n = 10'));
		$this->assertSame([SpecialCounter::class, 10], [$seen::class, $seen->n]);
	}

	public function testAUuidThatTheSenderHasInCapitals(): void
	{
		$this->useDatabase('pgsql');
		$this->write('CREATE TABLE devices (id UUID PRIMARY KEY, n INTEGER)');
		$device = UuidDevice::forceCreate(['id' => 'ABCDEF01-1111-4111-8111-111111111111', 'n' => 0]);
		$this->assertSame(10, $this->seenAfter($device, fn () => $this->write('UPDATE devices SET n = 10'))->n);
	}

	#[TestWith(['pgsql', 'UUID', 'abcdef01111141118111111111111111'])]
	#[TestWith(['pgsql', 'CHAR(5)', 'ab'])]
	#[TestWith(['pgsql', 'NUMERIC(5, 2)', '7.5'])]
	#[TestWith(['mysql', 'DATE', '2027-1-4'])]
	#[TestWith(['mysql', 'CHAR(5)', 'ab '])]
	#[TestWith(['sqlite', 'INTEGER', '007'])]
	#[TestWith(['mysql', 'BIGINT', 1e15])]
	public function testAKeyThatTheSenderHasSpelledInAnotherWay(string $kind, string $type, mixed $id): void
	{
		$this->useDatabase($kind);
		$this->write("CREATE TABLE devices (id $type PRIMARY KEY, n INTEGER)");
		$device = UuidDevice::forceCreate(['id' => $id, 'n' => 0]);
		$this->assertSame(10, $this->seenAfter($device, fn () => $this->write('UPDATE devices SET n = 10'))->n);
	}

	public function testAJobDoesNotRunIfTheRowOfSuchAKeyIsDeleted(): void
	{
		$this->useDatabase('sqlite');
		$this->write('CREATE TABLE devices (id INTEGER PRIMARY KEY, n INTEGER)');
		$device = UuidDevice::forceCreate(['id' => '007', 'n' => 0]);
		$this->expectException(ModelNotFoundException::class);
		$this->seenAfter($device, fn () => $this->write('DELETE FROM devices'));
	}

	public function testAnEarlyRelationToAModelThatOverridesItsTable(): void
	{
		$this->useDatabase('sqlite');
		$this->write("INSERT INTO counters (id, n, writes) VALUES (99, 0, 0); INSERT INTO notes VALUES (1, 'a', 99)");
		$seen = $this->seenAfter(PackageNote::find(1), function (PackageNote $note): void {
			$note->load('counter');
			$this->write('UPDATE notes SET counter_id = 1');
		});
		$this->assertSame(1, $seen->counter?->id);
	}

	public function testAModelThatOverridesItsConnectionIsReadFromThePrimary(): void
	{
		$this->useDatabase('sqlite');
		$replica = new CounterDatabase('sqlite');
		$this->write("INSERT INTO notes VALUES (1, 'a', 1)");
		$seen = $this->seenAfter(DirectNote::with('counter')->find(1), function () use ($replica): void {
			DB::setReadPdo($replica->pdo);
			$this->write('UPDATE counters SET n = 10');
		});
		$this->assertSame(10, $seen->counter->n);
		$this->assertSame($replica->pdo, DB::getRawReadPdo());
	}

	public function testAModelThatOverridesItsConnectionDoesNotGetATenantsRow(): void
	{
		$this->useDatabase('sqlite');
		$tenant = new CounterDatabase('sqlite');
		$tenant->pdo->exec('UPDATE counters SET n = 77');
		$seen = $this->seenAfter(DirectCounter::find(1), static function () use ($tenant): void {
			config(['database.connections.main' => $tenant->settings()]);
			DB::purge('main');
		});
		$this->assertSame(0, $seen->n);
		$this->assertStringContainsString('was not reloaded', file_get_contents($this->environment()['TEST_LOG']));
	}

	public function testAPivotThatOverridesItsConnectionIsReloadedWithItsRelation(): void
	{
		$this->useDatabase('sqlite');
		$this->write('CREATE TABLE links (note_id INTEGER, counter_id INTEGER, n INTEGER)');
		$this->write("INSERT INTO notes VALUES (1, 'a', 1); INSERT INTO links VALUES (1, 1, 0)");
		$note = PackageNote::with('linked')->find(1);
		$seen = $this->seenAfter($note, fn () => $this->write('UPDATE links SET n = 10'));
		$this->assertSame(10, $seen->linked[0]->pivot->n);
	}

	private function write(string $sql): void
	{
		$this->database->pdo->exec($sql);
	}

	private function seenAfter(mixed $data, Closure $earlierMiddleware): mixed
	{
		$earlier = static fn ($job, $next) => [$earlierMiddleware($job->data), $next($job)];
		return $this->runSynchronously(fn ($job) => $job->data, [$earlier, new Fenced('a')], $data);
	}
}

class ModelPair
{
	use SerializesModels;

	public function __construct(public mixed $first, public mixed $second = null)
	{
	}
}

class ArchivedCounter extends Counter
{
	protected $table = 'archive';
}

class PublicCounter extends Counter
{
	protected $table = 'counters';

	public function notes()
	{
		return $this->hasMany(Note::class, 'counter_id')->where('body', 'open');
	}
}

/** Single-table inheritance: the row decides the class. */
class TypedCounter extends Counter
{
	protected $table = 'counters';

	public function newInstance($attributes = [], $exists = false)
	{
		$model = (new SpecialCounter($attributes))->setConnection($this->getConnectionName());
		$model->exists = $exists;
		return $model;
	}
}

class SpecialCounter extends TypedCounter
{
}

class UuidDevice extends Model
{
	public $timestamps = false;

	public $incrementing = false;

	protected $table = 'devices';

	protected $keyType = 'string';
}

class PackageCounter extends Counter
{
	protected $table = 'package_counters';

	public function getTable()
	{
		return config('package.table', 'counters');
	}
}

class PackageNote extends Note
{
	protected $table = 'notes';

	public function counter()
	{
		return $this->belongsTo(PackageCounter::class);
	}

	public function linked()
	{
		return $this->belongsToMany(Counter::class, 'links', 'note_id')->using(CentralLink::class)->withPivot('n');
	}
}

class CentralLink extends Pivot
{
	public function getConnectionName()
	{
		return 'second';
	}
}

class DirectCounter extends Counter
{
	protected $table = 'counters';

	public function getConnection()
	{
		return DB::connection('main');
	}
}

class DirectNote extends Note
{
	protected $table = 'notes';

	public function getConnection()
	{
		return DB::connection('main');
	}

	public function counter()
	{
		return $this->belongsTo(DirectCounter::class);
	}
}
