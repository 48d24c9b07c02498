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

use function is_array;
use function is_object;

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

	/** @var array<int, Place> by model */
	private array $places = [];

	/** @var array<int, Place> those of the models that the job holds more than once */
	private array $merged = [];

	/** @var array<int, object> holds the objects, so that their IDs stay unique */
	private array $visited = [];

	/** @param WeakMap<object, mixed> $given its keys are the owners, for which Laravel has restored models */
	public function __construct(mixed $job, private readonly WeakMap $given)
	{
		$this->visit($job, 0, null, null, 0);
	}

	public function placeOf(Model $model): Place
	{
		return $this->places[spl_object_id($model)];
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
				if (is_array($item) || is_object($item)) {
					$this->visit($item, $owner, $holder, null, $depth + 1);
				}
			}
		} elseif ($value instanceof Model) {
			$this->add($value, new Place($owner, $holder, $variable));
		} elseif (is_object($value) && !$this->has($value)) {
			$this->visited[spl_object_id($value)] = $value;
			$owner = isset($this->given[$value]) ? spl_object_id($value) : $owner;
			$isHolder = $value instanceof Closure || Restorer::is($value);
			$hasVariables = $isHolder && Restorer::queuesAsUsual($value);
			$holder = $isHolder ? $value : $holder;
			$ofMembers = $value instanceof Collection && !$hasVariables
				? new Place($owner, $holder, $value instanceof EloquentCollection ? $variable : null, $value)
				: null;
			foreach (self::partsOf($value) as $key => $part) {
				if ($part instanceof Model && $value instanceof Collection) {
					$this->add($part, $ofMembers ?? new Place($owner, $holder, $key, $value));
				} elseif (is_object($part) || (is_array($part) && $part !== [])) {
					$this->visit($part, $owner, $holder, $hasVariables ? $key : null, 0);
				}
			}
		}
	}

	private function add(Model $model, Place $place): void
	{
		$id = spl_object_id($model);
		if (isset($this->places[$id])) {
			$this->places[$id] = $this->merged[$id] ??= clone $this->places[$id];
			$this->places[$id]->add($place);
		} elseif ($model->exists) {
			$this->models[$id] = $model;
			$this->places[$id] = $place;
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
