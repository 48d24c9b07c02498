<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Closure;
use Illuminate\Contracts\Container\Container;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Database\Eloquent\Collection as EloquentCollection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Support\Collection;
use ReflectionFunction;
use SplDoublyLinkedList;
use SplObjectStorage;
use WeakMap;

/**
 * The stored models that a job holds, and where it holds them. It looks at no string. Its arrays have object IDs as
 * their keys.
 *
 * @internal
 */
final class JobGraph
{
	private const MAX_ARRAY_DEPTH = 32;

	/** @var array<int, Model> */
	public array $models = [];

	/** @var array<int, array<int, true>> by model: the nearest owners above it, or 0 where there is none */
	public array $owners = [];

	/** @var array<int, object> by model: the nearest closure or object with SerializesModels above it */
	public array $holders = [];

	/** @var array<int, array-key> by model: the variable of its holder, if Laravel would queue the model by its key */
	public array $variables = [];

	/** @var array<int, list<array{Collection<array-key, mixed>, array-key}>> by model: its places in collections */
	public array $memberships = [];

	/** @var array<int, object> holds the objects, so that their IDs stay unique */
	private array $visited = [];

	/** @param WeakMap<object, mixed> $given its keys are the owners, for which Laravel has restored models */
	public function __construct(mixed $job, private readonly WeakMap $given)
	{
		$this->visit($job, 0, null, null, 0);
	}

	public function has(object $object): bool
	{
		return isset($this->visited[spl_object_id($object)]);
	}

	private function visit(mixed $value, int $owner, ?object $holder, int|string|null $variable, int $depth): void
	{
		if (is_array($value)) {
			// An array can hold a reference to itself.
			foreach ($depth < self::MAX_ARRAY_DEPTH ? $value : [] as $item) {
				if (!is_scalar($item)) {
					$this->visit($item, $owner, $holder, null, $depth + 1);
				}
			}
		} elseif ($value instanceof Model) {
			$this->add($value, $owner, $holder, $variable);
		} elseif (is_object($value) && !$this->has($value)) {
			$this->visited[spl_object_id($value)] = $value;
			$owner = isset($this->given[$value]) ? spl_object_id($value) : $owner;
			$isHolder = $value instanceof Closure || Restorer::is($value);
			$hasVariables = $isHolder && Restorer::queuesAsUsual($value);
			foreach (self::partsOf($value) as $key => $part) {
				if ($part instanceof Model && $value instanceof Collection) {
					$this->memberships[spl_object_id($part)][] = [$value, $key];
				}
				$isMember = $value instanceof EloquentCollection && $part instanceof Model;
				$place = $hasVariables ? $key : ($isMember ? $variable : null);
				$this->visit($part, $owner, $isHolder ? $value : $holder, $place, 0);
			}
		}
	}

	private function add(Model $model, int $owner, ?object $holder, int|string|null $variable): void
	{
		if (!$model->exists) {
			return;
		}
		$id = spl_object_id($model);
		$this->models[$id] = $model;
		$this->owners[$id][$owner] = true;
		if ($holder !== null && !isset($this->variables[$id])) {
			$this->holders[$id] = $holder;
			if ($variable !== null) {
				$this->variables[$id] = $variable;
			}
		}
	}

	/** @return array<mixed> */
	private static function partsOf(object $value): array
	{
		if ($value instanceof Closure) {
			$closure = new ReflectionFunction($value);
			// Laravel serializes $this with its values, as it does the contents of an array.
			return $closure->getClosureUsedVariables() + ['this' => [$closure->getClosureThis()]];
		}
		return match (true) {
			$value instanceof Job, $value instanceof Container => [],
			$value instanceof Collection => $value->all(),
			$value instanceof SplObjectStorage, $value instanceof SplDoublyLinkedList => $value->__serialize(),
			default => (array) $value,
		};
	}
}
