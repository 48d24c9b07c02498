<?php

declare(strict_types=1);

namespace RedisLock\Laravel\UserReload;

use Composer\Autoload\ClassLoader;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Support\Str;
use LogicException;
use RedisLock\Laravel\Reload\Merge;
use RedisLock\Laravel\Reload\RowKey;
use ReflectionClass;
use Symfony\Component\HttpKernel\Exception\ConflictHttpException;

/**
 * The reload of a user replaces its related models with new objects. This gives those only the columns that the old
 * ones had, hides what the old ones did not show, and computes their aggregates again. Any other added value is
 * refused: it can be a flag that must stay, or a sum that is outdated. A relation that needs none of this stays
 * unloaded until it is used.
 *
 * @internal
 */
final class ReplacedModels
{
	/** A rate limiter cannot move under the lock. Laravel's once() keeps a result outside its object. */
	private const IF_REMEMBERED = '. If the model only remembers a result, for example for a rate limiter, let it use '
		. "Laravel's once() helper instead of a property or an attribute";

	/** @var array<int, array<mixed>> by object ID: the relations that each model had before the reload */
	private array $relations = [];

	/** @var array<string, list<string>> by the kind of a model: the columns of its table */
	private array $columns = [];

	/** Call this before the user's reload. */
	public function __construct(
		private readonly Model $user,
		private readonly BeforeLock $before,
		private readonly string $label,
	) {
		$this->remember($user);
	}

	/** Call this after the user's reload. */
	public function carryOver(): void
	{
		$this->below([$this->user], [$this->user], []);
	}

	private function remember(mixed $value): void
	{
		if ($value instanceof Model && !isset($this->relations[spl_object_id($value)])) {
			$this->relations[spl_object_id($value)] = $value->getRelations();
			array_map($this->remember(...), $value->getRelations());
		} elseif (is_iterable($value)) {
			array_map($this->remember(...), collect($value)->all());
		}
	}

	/**
	 * @param list<Model> $old the models of one relation, so that one query serves all of them
	 * @param list<Model> $new those that have taken their place
	 * @param array<int, Model> $parents by object ID, because relations can lead back to them
	 * @return bool whether anything was carried over
	 */
	private function below(array $old, array $new, array $parents): bool
	{
		$parents += self::byId($old) + self::byId($new);
		$groups = [];
		foreach ($old as $owner) {
			foreach ($this->relations[spl_object_id($owner)] ?? [] as $name => $loaded) {
				$groups[$owner::class][$name][] = $loaded;
			}
		}
		$hasCarried = false;
		foreach ($groups as $class => $relations) {
			$owners = array_values(array_filter($new, static fn (Model $one): bool => $one::class === $class));
			if ($owners === []) {
				continue;
			}
			foreach ($relations as $name => $loaded) {
				$hasCarried = $this->relation($owners, (string) $name, $loaded, $parents) || $hasCarried;
			}
		}
		return $hasCarried;
	}

	/**
	 * @param non-empty-list<Model> $owners new models of one class
	 * @param list<mixed> $loaded what the old ones had in the relation
	 * @param array<int, Model> $parents
	 */
	private function relation(array $owners, string $name, array $loaded, array $parents): bool
	{
		$isOfRequest = fn (Model $one): bool => !$this->before->isFromTest($one);
		$old = array_filter(array_diff_key(self::byId(EarlyRelations::stored($loaded)), $parents), $isOfRequest);
		// A closure is repeated, and selects its columns again.
		$wasPartial = $this->before->wasPartial($owners[0], $name)
			&& !$this->before->constraints->of($owners[0], $name);
		if ($old === [] && !$wasPartial) {
			return false;
		}
		$unloaded = array_values(array_filter($owners, static fn (Model $one): bool => !$one->relationLoaded($name)));
		if ($unloaded !== [] && Merge::relation($owners[0], $name) === null) {
			$this->refuse($name, 'its models');
		}
		// A relation that depends on its owner's attributes only works if it is loaded lazily.
		$isEager = $unloaded !== [] && $this->before->constraints->wasEager($owners[0], $name);
		foreach ($isEager ? [$unloaded] : array_chunk($unloaded, 1) as $batch) {
			EarlyRelations::load($batch, $name);
		}
		$current = array_map(static fn (Model $one): mixed => $one->getRelations()[$name] ?? null, $owners);
		$new = array_diff_key(self::byId(EarlyRelations::stored($current)), $parents);
		$hasCarried = $this->members($name, $old, array_diff_key($new, $old), $wasPartial);
		$hasCarried = $this->below(array_values($old), array_values($new), $parents) || $hasCarried;
		foreach ($hasCarried ? [] : $unloaded as $owner) {
			$owner->unsetRelation($name);
		}
		return $hasCarried;
	}

	/**
	 * @param array<Model> $old
	 * @param array<Model> $new
	 */
	private function members(string $name, array $old, array $new, bool $wasPartial): bool
	{
		$hasCarried = false;
		$oldByClass = collect($old)->groupBy(static fn (Model $one): string => $one::class);
		foreach (collect($new)->groupBy(static fn (Model $one): string => $one::class) as $class => $models) {
			$peers = $oldByClass[$class] ?? collect();
			if ($peers->isEmpty() && $wasPartial) {
				$this->refuse($name, 'its list of columns');
			}
			foreach ($this->before->aggregatesOf($peers->all()) as $arguments) {
				(new Collection($models->all()))->loadAggregate(...$arguments);
				$hasCarried = true;
			}
			$byRow = $peers->groupBy(static fn (Model $one): string => (string) EarlyRelations::identity($one));
			foreach ($models as $model) {
				$row = EarlyRelations::identity($model);
				// A new row is treated like the others.
				$twins = $byRow[$row ?? ''] ?? $peers;
				$twins = $row === null ? $twins->take(1) : $twins;
				foreach ($twins as $twin) {
					$lost = self::lostValue($twin, $model) ?? $this->before->unstoredColumn($twin, $model);
					if ($lost !== null) {
						$this->refuse($name, 'its value "' . Str::afterLast("$lost", "\0") . '"', self::IF_REMEMBERED);
					}
				}
				foreach ($twins as $twin) {
					$hasCarried = $this->selectLike($twin, $model, $wasPartial) || $hasCarried;
					$hasCarried = $this->hideLike($twin, $model) || $hasCarried;
				}
			}
		}
		return $hasCarried;
	}

	/** @return array-key|null the name of an attribute or a property that only the old model has been given */
	private static function lostValue(Model $old, Model $new): int|string|null
	{
		$attributes = array_filter($old->getAttributes(), static fn (mixed $value): bool => $value !== null);
		// An attribute that was set can have the name of a column that was not selected.
		$shadows = array_intersect_key(array_diff_key($attributes, $old->getRawOriginal()), $new->getRawOriginal());
		$foreign = self::propertiesOfPackages($old);
		// The key of a private or protected property begins with its scope.
		$isOwn = static fn (int|string $key): bool => !array_key_exists(Str::afterLast("$key", "\0"), $foreign);
		$own = static fn (Model $one): array =>
			array_map(self::text(...), array_filter((array) $one, $isOwn, ARRAY_FILTER_USE_KEY));
		// Another row's model only lacks a value if it still has the default, because a listener may fill it.
		$isSameRow = EarlyRelations::identity($old) === EarlyRelations::identity($new);
		$properties = array_diff_assoc($own($old), $own($new));
		if (!$isSameRow) {
			$filled = array_diff_assoc($own($new), $own($new->newInstance()));
			$properties = array_diff_key($properties, $filled);
		}
		return array_key_first(array_diff_key($attributes, $new->getAttributes()) + $shadows + $properties);
	}

	/** @return array<string, mixed> by name. They hold no flags, but notes such as an audit's last event */
	private static function propertiesOfPackages(Model $model): array
	{
		$properties = [];
		$vendors = array_map(
			static fn (string $folder): string => (realpath($folder) ?: $folder) . DIRECTORY_SEPARATOR,
			[base_path('vendor'), ...array_keys(ClassLoader::getRegisteredLoaders())],
		);
		/** @var class-string $name */
		foreach ([...class_parents($model), ...class_uses_recursive($model)] as $name) {
			$class = new ReflectionClass($name);
			if (str_starts_with($name, 'Illuminate\\') || Str::startsWith((string) $class->getFileName(), $vendors)) {
				$properties += array_column($class->getProperties(), null, 'name');
			}
		}
		return $properties;
	}

	/** Only the type of a closure can be compared. */
	private static function text(mixed $value): string
	{
		return rescue(static fn (): string => serialize($value), get_debug_type($value), report: false);
	}

	/**
	 * Without a list of columns, the new model keeps a further attribute, because the last holder may have added it.
	 *
	 * @param bool $wasPartial a list was seen. Otherwise, a column that the old model lacks shows that it had one
	 * @return bool whether the new model has lost an attribute
	 */
	private function selectLike(Model $old, Model $new, bool $wasPartial): bool
	{
		$further = array_keys(array_diff_key($new->getAttributes(), $old->getAttributes()));
		if ($further === [] || $old->wasRecentlyCreated) {
			return false;
		}
		if (!$wasPartial && array_intersect($further, $this->columnsOf($new)) === []) {
			return false;
		}
		$attributes = array_intersect_key($new->getAttributes(), $old->getAttributes());
		$new->setRawAttributes(array_intersect_key($new->getRawOriginal(), $old->getRawOriginal()))->syncOriginal();
		$new->setRawAttributes($attributes);
		return true;
	}

	/** @return list<string> */
	private function columnsOf(Model $model): array
	{
		$read = static fn (): array =>
			$model->getConnection()->getSchemaBuilder()->getColumnListing($model->getTable());
		return $this->columns[RowKey::kindOf($model)] ??= rescue($read, [], report: false);
	}

	private function hideLike(Model $old, Model $new): bool
	{
		$before = [$new->getHidden(), $new->getVisible()];
		$relations = array_keys(array_diff_key($new->getRelations(), $this->relations[spl_object_id($old)] ?? []));
		$columns = array_keys(array_diff_key($new->getAttributes(), $old->getAttributes()));
		$accessors = array_diff($new->getAppends(), $old->getAppends());
		$hidden = [...$old->getHidden(), ...$columns, ...$relations, ...$accessors];
		$new->makeHidden(array_values(array_diff($hidden, $new->getHidden())));
		$new->setVisible($old->getVisible() ?: $new->getVisible());
		return [$new->getHidden(), $new->getVisible()] !== $before;
	}

	private function refuse(string $name, string $what, string $furtherRemedy = ''): never
	{
		$cause = new LogicException("The relation \"$name\" was loaded before the lock of $this->label, and would lose "
			. "$what under the lock. Load and change it in middleware that runs after the bindings, or let earlier "
			. 'code read it from the copy that $user->withoutRelations() returns' . $furtherRemedy);
		report($cause);
		throw new ConflictHttpException('The request cannot be processed under its lock.', $cause);
	}

	/**
	 * @param list<Model> $models
	 * @return array<int, Model>
	 */
	private static function byId(array $models): array
	{
		return array_combine(array_map(spl_object_id(...), $models), $models);
	}
}
