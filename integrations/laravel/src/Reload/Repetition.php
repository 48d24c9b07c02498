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
	private array $owners = [];

	/** @var array<int, Model> by object ID: the models that these owners have received with their values */
	private array $snapshots = [];

	/** How many restorations it repeats. */
	public int $count = 0;

	/** False if middleware has only unserialized objects that the job does not have, such as a batch's callbacks. */
	public bool $isForJob = false;

	private function __construct(public readonly Restoration $first, private readonly JobGraph $graph)
	{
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
			$group = $groups[$call] ??= new self($restoration, $graph);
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

	/** Whether the model is inside an object that the restoration was for, and has not come there with its values. */
	public function isInOwner(Model $model): bool
	{
		$id = spl_object_id($model);
		return array_intersect_key($this->graph->owners[$id], $this->owners) !== [] && !isset($this->snapshots[$id]);
	}

	/** Whether a model of one of the restored rows is the restored object or a copy of it, and not a snapshot. */
	public function covers(Model $model): bool
	{
		return isset($this->graph->variables[spl_object_id($model)]) || $this->isInOwner($model);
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
		return [$this->isInOwner($model), $model::class === $this->first->modelClass(), $relations];
	}
}
