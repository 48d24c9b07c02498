<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\ModelNotFoundException;
use RedisLock\Laravel\Support\DatabaseConnections;
use ReflectionMethod;
use RuntimeException;

/**
 * Handles the models that Laravel may have restored without our seeing it. The job may just as well want their old
 * values, so we do not guess: they are compared with their rows, and a difference fails the attempt before it begins.
 *
 * @internal
 */
final class UnseenModels
{
	/** @param bool $hasGap the job may have been unserialized while nobody was watching */
	public function __construct(
		private readonly JobGraph $graph,
		private readonly Restorations $seen,
		private readonly bool $hasGap,
	) {
	}

	public function mayBeRestored(Model $model): bool
	{
		$holder = $this->graph->placeOf($model)->holder;
		$variable = $this->graph->placeOf($model)->variable;
		if ($holder === null || $model->wasRecentlyCreated) {
			return false;
		}
		if ($this->hasGap && !isset($this->seen->given[$holder])) {
			return $variable !== null || !Restorer::queuesAsUsual($holder);
		}
		if ($variable !== null && !isset($this->seen->given[$holder]) && self::choosesConnection($model)) {
			return true;
		}
		// An own method can take the model from a cache, and then uses no connection.
		return $variable !== null && !Restorer::restoresAsUsual($holder)
			&& (!isset($this->seen->identifiers[$holder]) || isset($this->seen->identifiers[$holder][$variable]));
	}

	/**
	 * @param array<int, Model> $models by object ID
	 * @throws RuntimeException if one of them is outdated
	 */
	public function compare(array $models, CurrentRows $rows): void
	{
		$groups = [];
		foreach ($models as $model) {
			$list = spl_object_id($this->graph->placeOf($model)->collections[0] ?? $model);
			if (RowKey::of($model) !== null) {
				$groups["$list " . $model::class . " {$model->getConnectionName()}"][] = $model;
			}
		}
		foreach ($groups as $group) {
			$first = $group[0];
			$holder = $this->graph->placeOf($first)->holder;
			$value = $this->graph->placeOf($first)->collections === [] ? $first : $first->newCollection($group);
			try {
				$found = $rows->read($first, static fn (): object => Restorer::roundTrip($holder, $value))[0] ?? $group;
			} catch (ModelNotFoundException) {
				$found = [];
			}
			$current = collect($found)->keyBy(static fn (Model $one): string => (string) RowKey::of($one));
			$merge = new Merge($rows, new Batches($rows, $models));
			foreach ($group as $model) {
				$fresh = $current[(string) RowKey::of($model)] ?? null;
				if ($fresh === null || $merge->model($model, $fresh)) {
					throw new RuntimeException(sprintf(
						'The job\'s %s differs from the database, and Fenced cannot tell whether the queue has '
							. 'restored it or the job wants its old values. Pass its ID to the job, and load it in '
							. 'handle()',
						$model::class,
					));
				}
			}
		}
	}

	/** We can miss the queries of a model that does not ask the watched resolver. */
	private static function choosesConnection(Model $model): bool
	{
		$isOwn = static fn (string $method): bool => (new ReflectionMethod($model, $method))->class !== Model::class;
		return $isOwn('getConnection') || $isOwn('resolveConnection')
			|| !in_array($model->getConnection(), DatabaseConnections::open(), true);
	}
}
