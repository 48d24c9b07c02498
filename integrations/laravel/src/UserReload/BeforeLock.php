<?php

declare(strict_types=1);

namespace RedisLock\Laravel\UserReload;

use Illuminate\Database\Eloquent\Builder;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\Relation;
use Illuminate\Http\Request;
use Illuminate\Support\Arr;
use Illuminate\Support\Str;
use RedisLock\Laravel\Reload\Constraints;
use RedisLock\Laravel\Reload\StoredValue;
use RedisLock\Laravel\Support\QueryHooks;
use WeakMap;
use WeakReference;

/**
 * What has happened to a request's models before its route's lock.
 *
 * @internal
 */
final class BeforeLock
{
	/** @var WeakMap<Request, self>|null an entry goes with its request */
	private static ?WeakMap $requests = null;

	public Constraints $constraints;

	/** @var WeakMap<Model, array<mixed>> the models that a test has brought along, each with its relations */
	private WeakMap $fromTest;

	/** @var WeakMap<Model, list<mixed>> the arguments of each loadAggregate() */
	private WeakMap $aggregates;

	/** @var WeakMap<Model, array<mixed>> each model's row, as its query has returned it */
	private WeakMap $rows;

	/** @var array<string, array<string, true>> by class: the relations that were loaded with a list of columns */
	private array $partial = [];

	private function __construct()
	{
		$this->constraints = new Constraints();
		$this->fromTest = new WeakMap();
		$this->aggregates = new WeakMap();
		$this->rows = new WeakMap();
	}

	/**
	 * Call it when a request begins. With actingAs(), a user has what the test has set, and what an earlier request
	 * has loaded.
	 *
	 * @param array<mixed> $users
	 */
	public static function rememberUsers(Request $request, array $users): void
	{
		if (!isset(self::$requests[$request])) {
			array_map(self::of($request)->remember(...), $users);
		}
	}

	/** Call it when a route that lists a lock has been matched. */
	public static function begin(Request $request): void
	{
		$before = self::of($request);
		$reference = WeakReference::create($request);
		QueryHooks::$active[self::class] = static function (mixed $db, string $sql) use ($before, $reference): void {
			// The request may have been refused before its lock.
			if ($reference->get() === app('request')) {
				$before->record(debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT, 24), $sql);
			} else {
				unset(QueryHooks::$active[self::class]);
				$before->constraints = new Constraints();
				$before->aggregates = new WeakMap();
			}
		};
	}

	/** If only the route's controller lists its lock, nothing has been watched. */
	public static function end(Request $request): self
	{
		unset(QueryHooks::$active[self::class]);
		$before = self::of($request);
		unset(self::$requests[$request]);
		return $before;
	}

	/** Whether a test had the model before its request, and had this very value in the relation if one is named. */
	public function isFromTest(Model $model, ?string $relation = null): bool
	{
		$relations = $this->fromTest[$model] ?? null;
		return $relations !== null && ($relation === null
			|| (array_key_exists($relation, $relations) && $relations[$relation] === $model->getRelation($relation)));
	}

	/**
	 * @param array<Model> $models
	 * @return array<list<mixed>> the arguments of each loadAggregate() for them, on which loadCount() and its kin rely
	 */
	public function aggregatesOf(array $models): array
	{
		$calls = [];
		foreach ($models as $model) {
			foreach ($this->aggregates[$model] ?? [] as $arguments) {
				// A loop may have made the same call for each model.
				$relations = array_map(
					static fn (mixed $one): mixed => is_object($one) ? spl_object_id($one) : $one,
					Arr::dot($arguments),
				);
				$calls[serialize($relations)] = $arguments;
			}
		}
		return $calls;
	}

	public function wasPartial(Model $owner, string $relation): bool
	{
		return isset($this->partial[$owner::class][$relation]);
	}

	/** Returns a column that the old model calls stored, although the row still has what was read. */
	public function unstoredColumn(Model $old, Model $new): ?string
	{
		foreach (array_diff_key($old->getRawOriginal(), $old->getChanges()) as $column => $known) {
			$read = array_key_exists($column, $this->rows[$old] ?? []) ? $this->rows[$old][$column] : $known;
			$isUnchanged = $read === $new->getRawOriginal("$column");
			if ($isUnchanged && !StoredValue::mayBeSame($old, "$column", $read, $known, null)) {
				return "$column";
			}
		}
		return null;
	}

	/** @param list<array<string, mixed>> $frames with their objects and arguments */
	private function record(array $frames, string $sql): void
	{
		$this->constraints->record($frames);
		$isRead = static fn (array $frame): bool => $frame['function'] === 'get'
			&& (($frame['object'] ?? null) instanceof Builder || ($frame['object'] ?? null) instanceof Relation);
		$rows = $this->rows;
		(Arr::first($frames, $isRead)['object'] ?? null)?->afterQuery(static function (mixed $found) use ($rows): void {
			foreach ($found instanceof Collection ? $found->whereInstanceOf(Model::class) : [] as $model) {
				$rows[$model] = $model->getRawOriginal();
			}
		});
		foreach ($frames as $frame) {
			if ($frame['function'] === 'loadAggregate' && ($frame['object'] ?? null) instanceof Collection) {
				foreach ($frame['object'] as $model) {
					$this->aggregates[$model] = [...$this->aggregates[$model] ?? [], $frame['args']];
				}
				return;
			}
			if ($frame['function'] === 'eagerLoadRelation') {
				[$owners, $name] = $frame['args'];
				if ($owners !== [] && !str_contains(Str::before($sql, ' from '), '*')) {
					$this->partial[reset($owners)::class][(string) $name] = true;
				}
				return;
			}
		}
	}

	private static function of(Request $request): self
	{
		self::$requests ??= new WeakMap();
		return self::$requests[$request] ??= new self();
	}

	private function remember(mixed $value): void
	{
		if ($value instanceof Model && !isset($this->fromTest[$value])) {
			$this->fromTest[$value] = $value->getRelations();
			array_map($this->remember(...), $value->getRelations());
		} elseif ($value instanceof Collection) {
			array_map($this->remember(...), $value->all());
		}
	}
}
