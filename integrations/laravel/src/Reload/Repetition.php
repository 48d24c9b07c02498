<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Database\Eloquent\Model;

/**
 * Restorations that read the same rows and relations, so that one call under the lock repeats all of them.
 *
 * @internal
 */
final class Repetition
{
	/** @var array<int, true> by object ID: for each restoration, its innermost owner that the job still has */
	public array $owners = [];

	/** @var array<int, Model> by object ID: the models that these owners have received with their values */
	private array $snapshots = [];

	/** How many restorations it repeats. */
	public int $count = 0;

	/** False if middleware has only unserialized objects that the job does not have, such as a batch's callbacks. */
	public bool $isForJob = false;

	/** @var class-string<Model> */
	private readonly string $class;

	/** @param string $origins equal for all that have read from the same databases */
	private function __construct(
		public readonly Restoration $first,
		public readonly string $origins,
		private readonly JobGraph $graph,
	) {
		$this->class = $first->modelClass();
	}

	/** @return list<self> */
	public static function group(Restorations $seen, JobGraph $graph): array
	{
		$groups = [];
		$snapshots = [];
		foreach ($seen->all as $restoration) {
			$restorer = $restoration->restorer?->get();
			// An own method can depend on its object's properties.
			$caller = $restorer === null || Restorer::restoresAsUsual($restorer) ? 0 : spl_object_id($restorer);
			$origins = implode(' ', array_map(spl_object_id(...), $restoration->origins));
			$call = "$caller $origins " . serialize($restoration->identifier);
			$group = $groups[$call] ??= new self($restoration, $origins, $graph);
			$group->count++;
			$group->isForJob = $group->isForJob || !$restoration->isInMiddleware || $restoration->owners === [];
			foreach ($restoration->owners as $reference) {
				$owner = $reference->get();
				if ($owner !== null && $graph->has($owner)) {
					$group->isForJob = true;
					$group->owners[$id = spl_object_id($owner)] = true;
					$group->snapshots += $snapshots[$id] ??= $seen->modelsIn($seen->given[$owner] ?? []);
					break;
				}
			}
		}
		return array_values($groups);
	}

	/**
	 * Divides a huge collection, so that the job does not have all its models in memory twice.
	 *
	 * @return list<mixed> the identifier's ID for each call
	 */
	public function parts(): array
	{
		$identifier = $this->first->identifier;
		return Restorer::isOneQuery($this->first->restorer?->get(), $identifier) && !$this->first->pivotColumns()
			? array_chunk($identifier->id, Batches::KEYS_PER_QUERY)
			: [$identifier->id];
	}

	/** Whether the model is inside an object that the restoration was for, and has not come there with its values. */
	public function isInOwner(Model $model): bool
	{
		return array_intersect_key($this->graph->placeOf($model)->owners, $this->owners) !== []
			&& !isset($this->snapshots[spl_object_id($model)]);
	}

	/** Whether a model of one of the restored rows is the restored object or a copy of it, and not a snapshot. */
	public function covers(Model $model): bool
	{
		return $this->graph->placeOf($model)->variable !== null || $this->isInOwner($model);
	}

	/**
	 * @param array<Model> $models the job's objects of a row
	 * @return array<Model> those that the fresh model of that row is for
	 */
	public function covered(array $models, Model $fresh): array
	{
		$covered = [];
		foreach ($models as $model) {
			if (($model instanceof $this->class || $model instanceof $fresh) && $this->covers($model)) {
				$covered[] = $model;
			}
		}
		// Another class can read the same table in its own way, but the row may also have changed its class.
		return $covered ?: array_filter($models, $this->isInOwner(...));
	}

	/**
	 * A job can have one row several times, with other relations each time.
	 *
	 * @return list<bool|int> the greatest belongs to the restoration that the model has come from
	 */
	public function fit(Model $model): array
	{
		$loaded = $model->getQueueableRelations();
		$queued = (array) $this->first->identifier->relations;
		$relations = count(array_intersect($queued, $loaded)) - count(array_diff($queued, $loaded));
		return [$this->isInOwner($model), $model::class === $this->class, $relations];
	}
}
