<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use App\Models\Note;
use Closure;
use Illuminate\Database\Eloquent\Builder;
use Illuminate\Database\Eloquent\Model;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Reload\EagerLoad;
use RedisLock\Laravel\Reload\RowKey;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;

/** A queued relation gains the previous holder's rows, unless the application has removed one of its members. */
final class FilteredRelationsTest extends DatabaseTestCase
{
	private const RIVAL = "INSERT INTO notes VALUES (4, 'new', 1); UPDATE notes SET body = body || '!'";

	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('sqlite');
		$this->database->pdo->exec("INSERT INTO notes VALUES (1, 'paid', 1), (2, 'b', 1), (3, 'c', 1)");
	}

	public static function filters(): iterable
	{
		$unpaid = static fn ($notes) => $notes->where('body', '!=', 'paid');
		$keep = static fn ($one) => $one->setRelation('notes', $unpaid($one->notes));
		yield 'a filtered collection' => [static fn ($job) => $keep($job->data)];
		yield 'a query' => [static fn ($job) => $job->data->setRelation('notes', $unpaid($job->data->notes())->get())];
		yield 'in place' => [static fn ($job) => $job->data->notes->shift()];
		yield 'after refresh()' => [static fn ($job) => $keep($job->data->refresh())];
		yield 'on a copy' => [static fn ($job) => $job->data = $keep(clone $job->data)];
		$all = static fn ($query) => $query->where('id', '>', 0);
		yield 'after a closure' => [static fn ($job) => $keep($job->data->load(['notes' => $all]))];
		yield 'a closure that another job makes us forget' => [static fn ($job) => [
			$job->data->load(['notes' => $unpaid]),
			dispatch_sync(new ScriptedJob(static fn () => null, [])),
		]];
	}

	#[DataProvider('filters')]
	public function testAFilteredRelationGainsNoMemberAndKeepsItsOwnCurrent(Closure $filter): void
	{
		$bodies = fn (string $rival) => $this->seenAfter(Counter::with('notes')->find(1), $filter, $rival)
			->notes->pluck('body')->all();
		$this->assertSame(['b', 'c'], $bodies('SELECT 1'));
		$this->assertSame(['b!'], $bodies(self::RIVAL . '; DELETE FROM notes WHERE id = 3'));
	}

	public static function otherSteps(): iterable
	{
		yield 'nothing' => [static fn () => null, [1, 2, 3, 4]];
		yield 'sorting' =>
			[static fn ($job) => $job->data->setRelation('notes', $job->data->notes->reverse()), [1, 2, 3, 4]];
		yield 'a deleted member' => [static fn ($job) => $job->data->notes->shift()->delete(), [2, 3, 4]];
		$unpaid = static fn ($query) => $query->where('body', '!=', 'paid');
		yield 'a closure that a row now fits' =>
			[static fn ($job) => $job->data->load(['notes' => $unpaid]), [1, 2, 3, 4]];
	}

	#[DataProvider('otherSteps')]
	public function testAnyOtherRelationGainsTheNewRows(Closure $step, array $ids): void
	{
		$counter = $this->seenAfter(Counter::with('notes')->find(1), $step, self::RIVAL);
		$this->assertSame($ids, $counter->notes->modelKeys());
	}

	public function testAGroupedRelationKeepsItsGroups(): void
	{
		$group = static fn ($job) => $job->data->setRelation('notes', $job->data->notes->groupBy('counter_id'));
		$counter = $this->seenAfter(Counter::with('notes')->find(1), $group, self::RIVAL);
		$this->assertSame(['paid!', 'b!', 'c!'], $counter->notes[1]->pluck('body')->all());
	}

	public function testOnlyTheFilteredOneOfSeveralOwnersGainsNoMember(): void
	{
		$this->database->pdo->exec("INSERT INTO notes VALUES (5, 'd', 2)");
		$holder = Counter::find(1);
		Counter::resolveRelationUsing('peers', static fn (Counter $one) => $one->hasMany(Counter::class, 'n', 'n'));
		$filter = static fn ($job) => $job->data->peers->find(1)->notes->shift();
		$rival = self::RIVAL . "; INSERT INTO notes VALUES (6, 'e', 2)";
		$peers = $this->seenAfter($holder->load('peers.notes'), $filter, $rival)->peers;
		$this->assertSame([[2, 3], [5, 6]], $peers->map(static fn ($one) => $one->notes->modelKeys())->all());
	}

	public function testASingleModelThatWasRemovedStaysAway(): void
	{
		$note = Counter::find(1)->notes[0]->load('counter');
		$remove = static fn ($job) => $job->data->setRelation('counter', null);
		$this->assertNull($this->seenAfter($note, $remove, self::RIVAL)->counter);
	}

	public function testTheNextJobGainsTheRowsThatAnEarlierOneHasSeen(): void
	{
		$this->seenAfter(Counter::with('notes')->find(1), static fn ($job) => $job->data->notes->shift(), 'SELECT 1');
		$this->database->pdo->exec('UPDATE notes SET counter_id = 2 WHERE id = 1');
		$copy = static fn ($job) => $job->data = clone $job->data;
		$counter = $this->seenAfter(Counter::with('notes')->find(1), $copy, 'UPDATE notes SET counter_id = 1');
		$this->assertSame([1, 2, 3], $counter->notes->modelKeys());
	}

	public function testWithoutALockAnOwnerKeepsNoRowThatItsBuilderHasDropped(): void
	{
		$hidden = new class extends Model {
			protected $table = 'notes';

			public function newEloquentBuilder($query): Builder
			{
				return new class ($query) extends Builder {
					public function get($columns = ['*'])
					{
						return parent::get($columns)->where('counter_id', 2)->values();
					}
				};
			}
		};
		$this->database->pdo->exec("INSERT INTO notes VALUES (5, 'd', 2)");
		Counter::resolveRelationUsing('shown', static fn (Counter $one) => $one->hasMany($hidden::class));
		$this->assertSame([[], [5]], $this->loadedInMiddleware(new Counter(), 'shown'));
	}

	public function testWithoutALockAModelThatCollectsItsMembersGetsThemOnce(): void
	{
		$owner = new class extends Model {
			protected $table = 'counters';

			public function notes()
			{
				return $this->hasMany(Note::class, 'counter_id');
			}

			public function setRelation($relation, $value)
			{
				return parent::setRelation($relation, $value->concat($this->relations[$relation] ?? []));
			}
		};
		$this->assertSame([[1, 2, 3], []], $this->loadedInMiddleware($owner, 'notes'));
	}

	public function testAnyKeyTellsAMemberFromTheOthers(): void
	{
		$keys = ['a', 'a b', 'a+b', 'a,b', "a\n1 b", '!a', '%21a', "\xff\0", ''];
		$load = new EagerLoad();
		$owners = array_map(static fn (string $key) => (new Note())->newFromBuilder(['id' => $key]), $keys);
		$expected = [];
		foreach ($owners as $owner) {
			$row = RowKey::identity($owner);
			$load->add($owner, [$row => 1], [$row => 1, "$row!" => 1]);
			$expected[$row] = [$row => true, "$row!" => false];
		}
		$this->assertSame(array_values($expected), array_map($load->of(...), $owners));
		$this->assertSame($expected, array_map(EagerLoad::members(...), $load->byRow()));
	}

	/** @return list<list<int>> the members of the counters 1 and 2 */
	private function loadedInMiddleware(Model $model, string $relation): array
	{
		$load = static fn ($job, $next) => [
			$job->data = $model->newQuery()->with($relation)->findMany([1, 2]),
			$next($job),
		];
		$keys = static fn ($job) => $job->data->map(static fn ($one) => $one->$relation->modelKeys())->all();
		return $this->runSynchronously($keys, [$load]);
	}

	private function seenAfter(Model $model, Closure $step, string $rival): Model
	{
		$early = fn ($job, $next) => [$step($job), $this->database->pdo->exec($rival), $next($job)];
		return $this->runSynchronously(static fn ($job) => $job->data, [$early, Fenced::writes('a')], $model);
	}
}
