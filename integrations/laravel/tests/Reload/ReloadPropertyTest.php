<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\ModelNotFoundException;
use Illuminate\Support\Facades\DB;
use Laravel\SerializableClosure\SerializableClosure;
use PHPUnit\Framework\Attributes\TestWith;
use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Teams\Arguments;
use RedisLock\Laravel\Tests\Teams\Person;
use RedisLock\Laravel\Tests\Teams\Team;
use RedisLock\Laravel\Tests\Teams\Teams;
use RedisLock\Laravel\Tests\Teams\Wrapper;

require_once __DIR__ . '/../Teams/load.php';

/**
 * Generates jobs, and what another writer does between their restoration and their lock. The control is the same job
 * without a lock, restored after that write. TEST_SHAPES sets the number of jobs, and TEST_SEED the first seed.
 */
final class ReloadPropertyTest extends DatabaseTestCase
{
	private const WRITES = [
		'update' => [
			'UPDATE teams SET n = n + 10, version = version + 1',
			'UPDATE teams SET quota = \'{"seats": 7, "plan": "pro"}\', version = version + 1 WHERE id = 1',
			'UPDATE teams SET options = \'{"b": 5, "a": 6}\', secret = NULL',
			"UPDATE teams SET seen_at = '2031-02-03 04:05:06', cents = 5 WHERE id = 2",
			"UPDATE teams SET name = 'theirs'",
			"UPDATE teams SET owner_id = 'c'",
			'UPDATE teams SET owner_id = NULL',
			"UPDATE people SET name = 'zoe' WHERE id = 'a'",
			"UPDATE profiles SET bio = 'new'",
			'UPDATE tag_team SET weight = 9 WHERE tag_id = 1',
		],
		'insert' => [
			"INSERT INTO people VALUES ('d', 'bea', 1), ('e', 'eve', 2)",
			"INSERT INTO profiles VALUES (2, 'late', 2)",
			'INSERT INTO tag_team VALUES (2, 2, 4)',
		],
		'delete' => [
			'DELETE FROM teams WHERE id = 1',
			'DELETE FROM teams WHERE id = 2',
			"DELETE FROM people WHERE id = 'a'",
			'DELETE FROM profiles',
			'DELETE FROM tags WHERE id = 1',
		],
	];

	private Randomizer $random;

	private array $story;

	#[TestWith(['sqlite', 240])]
	#[TestWith(['pgsql', 60])]
	#[TestWith(['mysql', 60])]
	public function testTheReloadEqualsAFreshRestore(string $kind, int $shapes): void
	{
		$this->useDatabase($kind);
		Teams::create();
		// MariaDB 11.6 would refuse the changed rows instead. ReloadTest covers that.
		if (Teams::refusesChangedRows()) {
			DB::statement('SET SESSION innodb_snapshot_isolation = OFF');
		}
		$stale = ['update' => 0, 'insert' => 0, 'delete' => 0, 'none' => 0];
		$first = (int) getenv('TEST_SEED');
		for ($seed = $first; $seed < $first + ((int) getenv('TEST_SHAPES') ?: $shapes); $seed++) {
			$this->random = new Randomizer(new Mt19937($seed));
			$writer = array_keys($stale)[$seed % 4];
			$this->story = ["seed $seed"];
			Teams::fill();
			$stale[$writer] += (int) $this->check($writer, $kind === 'mysql' && $this->random->getInt(0, 1) === 1);
			ScriptedJob::$scripts = [];
		}
		$this->assertFileDoesNotExist($this->environment()['TEST_LOG'], 'a model was not reloaded');
		$this->assertSame(['update', 'insert', 'delete'], array_keys(array_filter($stale)), 'which made a job stale');
	}

	/** @return bool whether the job would have been stale without the reload */
	private function check(string $writer, bool $inTransaction): bool
	{
		$writes = array_unique($writer === 'none' ? [] : $this->some(self::WRITES[$writer], 1, 2));
		$data = array_map(fn () => $this->place($this->models()), range(0, $this->random->getInt(0, 2)));
		$data = count($data) === 1 ? $data[0] : new Arguments($data);
		$steps = $this->earlySteps($writer, $writes);
		$early = static function ($job, $next) use ($steps) {
			foreach (self::teamsIn($job->data) as $team) {
				array_map(static fn (Closure $step) => $step($team), $steps);
			}
			return $next($job);
		};
		$before = [];
		$write = function ($job, $next) use ($writes, $inTransaction, &$before) {
			// The reload only looks past a snapshot for the writes of a holder.
			if ($inTransaction && $writes !== []) {
				$this->recordEarlierHolder();
			}
			array_map($this->database->pdo->exec(...), $writes);
			$before = [self::state($job->data), self::seen($job->data)];
			return $next($job);
		};
		$look = static fn ($job) => [self::state($job->data), self::seen($job->data)];
		$locks = $this->pick([
			'one lock' => [new Fenced('a')],
			'fenced writes' => [(new Fenced('a'))->fenceWrites()],
			'two locks' => [new Fenced('a'), new Fenced('b')],
		]);
		$run = fn () => $this->runSynchronously($look, [$early, $write, ...$locks], $data);

		$locked = self::unlessMissing($inTransaction ? fn () => DB::transaction($run) : $run);
		$control = self::unlessMissing(fn () => $this->runSynchronously($look, [$early], $data));

		$story = implode(', ', [...$this->story, ...$writes, $inTransaction ? 'in a transaction' : '']);
		$this->assertSame($control[1], $locked[1], $story);
		if ($writer === 'none') {
			$this->assertSame($before[0], $locked[0], $story);
		}
		return $before[1] !== $control[1];
	}

	private static function unlessMissing(Closure $run): array
	{
		try {
			return $run();
		} catch (ModelNotFoundException) {
			return [null, 'a model is missing'];
		}
	}

	private function models(): Model|Collection
	{
		$relations = $this->some(['people', 'people.team', 'owner', 'profile', 'card', 'tags'], 0, 3);
		$this->story[] = 'with ' . implode('+', $relations);
		return $this->pick([
			'team 1' => fn () => Team::with($relations)->find(1),
			'team 2' => fn () => Team::with($relations)->find(2),
			'teams' => fn () => Team::with($relations)->orderByDesc('id')->get(),
			'person' => fn () => Person::with(array_map(fn ($name) => "team.$name", $relations))->find('a'),
			'people' => fn () => Person::orderBy('id')->get(),
		])();
	}

	private function place(Model|Collection $models): mixed
	{
		// The sender's copy differs from the row, so a reload of it would show.
		$snapshot = ($models instanceof Model ? $models : $models[0])->withoutRelations();
		$snapshot->forceFill(['name' => 'snapshot'])->syncOriginal();
		$old = [$snapshot];
		$closure = static function () use ($old, $models) {
			return [$old, $models];
		};
		return $this->pick([
			'property' => $models,
			'array' => new Arguments([$models]),
			'object' => ['in' => collect([new Wrapper($models)])],
			'closure' => new SerializableClosure($closure),
			'array beside a snapshot' => new Arguments([$old, $models]),
			'array beside a collection of snapshots' => new Arguments([$models, [new Collection($old)]]),
			'object beside a snapshot' => [$snapshot, new Wrapper($models), clone $snapshot],
		]);
	}

	/** What middleware does before the lock. It leaves out the limits that the manual names. */
	private function earlySteps(string $writer, array $writes): array
	{
		$none = static fn ($query) => $query->where('id', 0);
		$steps = [
			'reads a cast' => fn ($team) => $team->quota->plan,
			'reads other casts' => fn ($team) => [$team->options['a'], $team->seen_at, $team->price, $team->secret],
			'reads a cached sum' => fn ($team) => $team->relationLoaded('people') ? $team->roster : null,
			'reads owner' => fn ($team) => $team->owner,
			'reads profile' => fn ($team) => $team->profile,
			'reads card' => fn ($team) => $team->card,
			'loads profile' => fn ($team) => $team->loadMissing('profile'),
			'loads nothing on purpose' => fn ($team) => $team->loadMissing(['drafts' => $none]),
			'sets an extra' => fn ($team) => $team->extra = 1,
			'unsets' => fn ($team) => $team->offsetUnset('version'),
			'adds an unsaved one' => fn ($team) => $team->relationLoaded('people')
				? $team->people->push(new Person(['name' => 'unsaved']))
				: null,
		];
		$sql = implode($writes);
		if ($writer !== 'insert' && !str_contains($sql, 'zoe')) {
			$steps['reads lists'] = fn ($team) => [$team->people, $team->tags];
		}
		if (!str_contains($sql, 'owner_id')) {
			$steps['loads two columns'] = fn ($team) => $team->loadMissing('owner:id,name');
		}
		if (!str_contains($sql, 'theirs')) {
			$steps['edits'] = fn ($team) => $team->name = 'mine';
		}
		if (!str_contains($sql, 'options')) {
			$steps['edits a cast'] = fn ($team) => $team->options['a'] = 'mine';
		}
		if ($writer === 'none') {
			$steps['sorts'] = fn ($team) => $team->setRelation('people', $team->people->reverse()->keyBy('name'));
		}
		$names = array_unique($this->some(array_keys($steps), 0, 4));
		array_push($this->story, ...$names);
		return array_map(static fn (string $name) => $steps[$name], $names);
	}

	private function pick(array $choices): mixed
	{
		return $choices[$this->story[] = $this->some(array_keys($choices), 1, 1)[0]];
	}

	private function some(array $choices, int $least, int $most): array
	{
		return array_slice($this->random->shuffleArray($choices), 0, $this->random->getInt($least, $most));
	}

	private static function teamsIn(mixed $value): array
	{
		return match (true) {
			$value instanceof Model => $value instanceof Team && $value->name !== 'snapshot' ? [$value] : [],
			default => array_merge(...array_map(self::teamsIn(...), array_values(self::partsOf($value)))),
		};
	}

	/** What the job sees. It looks at a copy, because reading fills the caches of a model. */
	private static function seen(mixed $value): mixed
	{
		if (!$value instanceof Model) {
			return $value === null ? null : array_map(self::seen(...), self::partsOf($value));
		}
		$copy = clone $value;
		// Whether a mere read makes these two dirty depends on the database and on the version of Laravel.
		$unsaved = array_values(array_diff(array_keys($copy->getDirty()), ['quota', 'secret']));
		$roster = $copy instanceof Team && $copy->relationLoaded('people') ? $copy->roster : null;
		return [json_encode($copy->attributesToArray()), $unsaved, $roster, self::seen($copy->getRelations())];
	}

	/** Every object by its identity, with what it holds. */
	private static function state(mixed $value): mixed
	{
		if ($value instanceof Model) {
			$own = (array) $value;
			$casts = array_map(spl_object_id(...), array_filter($own["\0*\0classCastCache"], is_object(...)));
			$raw = array_diff_key($value->getAttributes(), ['secret' => 'is encrypted anew on each call']);
			return [spl_object_id($value), $raw, $value->getRawOriginal(), $casts, self::state($value->getRelations())];
		}
		return [is_object($value) ? spl_object_id($value) : 0, array_map(self::state(...), self::partsOf($value))];
	}

	private static function partsOf(mixed $value): array
	{
		return match (true) {
			$value instanceof SerializableClosure => $value(),
			$value instanceof Arguments, $value instanceof Wrapper => $value->all(),
			default => collect($value)->all(),
		};
	}
}
