<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\Relation;
use ReflectionMethod;
use WeakMap;
use WeakReference;

/**
 * The rows that eager loads have put into the relations of a job's models. They tell a row that the application has
 * removed from one that another holder has added.
 *
 * Only the call stack says for which relation a row is read. The event "retrieved" names neither the relation nor its
 * owner, and Laravel has no hook between a job's restoration and its middleware() method.
 *
 * @internal
 */
final class LoadedMembers
{
	/**
	 * @var WeakMap<Model, array<string, array<string, bool>>>|null by relation and identity: whether the last load had
	 * that row too. An entry goes with its model
	 */
	private static ?WeakMap $models = null;

	/** @var array<string, array<string, array<string, bool>>> by row: its first loads, which also stand for its copies */
	private static array $rows = [];

	/** Call it when a job starts. */
	public static function forgetRows(): void
	{
		self::$rows = [];
	}

	/** @param list<array<string, mixed>> $frames those of a query, with their objects and arguments */
	public static function watch(array $frames): void
	{
		$at = (int) array_search('eagerLoadRelation', array_column($frames, 'function'), true);
		$relation = ($frames[$at - 1]['function'] ?? null) === 'getEager' ? $frames[$at - 1]['object'] : null;
		if (!$relation instanceof Relation) {
			return;
		}
		[$owners, $name] = $frames[$at]['args'];
		$weak = WeakReference::create($relation);
		$relation->getQuery()->afterQuery(static function (mixed $found) use ($weak, $owners, $name): void {
			$relation = $weak->get();
			if ($relation !== null && $found instanceof Collection) {
				self::addMatches($relation, $owners, (string) $name, $found);
			}
		});
	}

	/**
	 * Whether the model has been given one of the relation's current rows, and no longer has it.
	 *
	 * @param bool $hasClosure the current rows were read with the last load's closure, so only that load counts
	 */
	public static function isFiltered(Model $model, string $name, mixed $current, bool $hasClosure): bool
	{
		$given = self::$models[$model][$name] ?? self::$rows[RowKey::identity($model)][$name] ?? [];
		$removed = array_diff_key(
			$hasClosure ? array_filter($given) : $given,
			RowKey::byIdentity($model->getRelation($name)),
		);
		return $removed !== [] && array_intersect_key($removed, RowKey::byIdentity($current)) !== [];
	}

	/**
	 * @param Relation<Model, Model, mixed> $relation
	 * @param array<Model> $owners
	 * @param Collection<int, Model> $found the rows for all of them
	 */
	private static function addMatches(Relation $relation, array $owners, string $name, Collection $found): void
	{
		if (count($owners) === 1 && (reset($owners)->getRelations()[$name] ?? null) instanceof Collection) {
			self::add(reset($owners), $name, $found);
			return;
		}
		// Skip a relation with its own match(), because a second call of that method could change its result.
		if (str_starts_with((new ReflectionMethod($relation, 'match'))->class, 'Illuminate\\')) {
			// Use copies, because the application's builder may still drop some of the rows.
			$copies = array_map(static fn (Model $one): Model => clone $one, $owners);
			foreach ($relation->match($copies, $found, $name) as $index => $copy) {
				self::add($owners[$index], $name, $copy->getRelations()[$name] ?? null);
			}
		}
	}

	private static function add(Model $owner, string $name, mixed $related): void
	{
		$models = self::$models ??= new WeakMap();
		$members = array_fill_keys(array_keys(RowKey::byIdentity($related)), true);
		$relations = $models[$owner] ?? [];
		$relations[$name] = $members + array_fill_keys(array_keys($relations[$name] ?? []), false);
		$models[$owner] = $relations;
		self::$rows[RowKey::identity($owner)][$name] ??= $members;
	}
}
