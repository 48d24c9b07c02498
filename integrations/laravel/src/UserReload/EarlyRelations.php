<?php

declare(strict_types=1);

namespace RedisLock\Laravel\UserReload;

use Closure;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\BelongsTo;
use LogicException;
use RedisLock\Laravel\Reload\Merge;
use RedisLock\Laravel\Reload\RowKey;
use Symfony\Component\HttpKernel\Exception\ConflictHttpException;

/**
 * Keeps the constraints of a user's relations. The reload unsets a relation, so it would come back with rows that the
 * application has excluded. A closure for one of the user's own relations is applied again, and any other constraint is
 * refused.
 *
 * @internal
 */
final class EarlyRelations
{
	/** @var list<Model> the users that have been checked */
	private array $users = [];

	/** @var list<Closure(): bool> each tells whether the rows of a relation that may have a constraint have changed */
	private array $laterChecks = [];

	/** @var array<int, Model> by object ID: what a related model would be, if its relation were loaded again */
	private array $twins = [];

	/** @param string $label names the route */
	public function __construct(private readonly string $label, private readonly BeforeLock $before)
	{
	}

	/** Call this before the wait if you can, so that another holder's new rows are not mistaken for a constraint. */
	public function check(mixed $user): void
	{
		if ($user instanceof Model && Merge::hasId($user) && !in_array($user, $this->users, true)) {
			$this->users[] = $user;
			$this->compare([$user], []);
		}
	}

	/** Call this under the lock. A constraint that has excluded nothing so far may exclude a new or changed row. */
	public function confirm(): void
	{
		foreach (array_splice($this->laterChecks, 0) as $hasChanged) {
			if ($hasChanged()) {
				throw new ConflictHttpException('The resource has changed. Try again.');
			}
		}
	}

	/** @return array<string, Closure> by name: the user's relations that have to be loaded again after its reload */
	public function closuresOf(Model $user): array
	{
		$closures = [];
		foreach (array_keys($user->getRelations()) as $name) {
			$closures[(string) $name] = $this->before->constraints->of($user, (string) $name);
		}
		return array_filter($closures);
	}

	/**
	 * @param list<Model> $models those of one relation, so that one query serves all of them
	 * @param array<int, Model> $parents by object ID, because relations can lead back to them
	 */
	private function compare(array $models, array $parents): void
	{
		$groups = [];
		foreach ($models as $model) {
			if (!isset($parents[spl_object_id($model)])) {
				$parents[spl_object_id($model)] = $model;
				foreach (array_keys($model->getRelations()) as $name) {
					$groups[$model::class][$name][] = $model;
				}
			}
		}
		foreach ($groups as $relations) {
			foreach ($relations as $name => $owners) {
				$name = (string) $name;
				$loaded = self::related($owners, $name);
				$isForgotten = fn (Model $owner): bool => !$this->before->isFromTest($owner, $name)
					&& AuthenticatedUser::wouldLoadAgain($owner, $name, $owner->getRelation($name));
				$forgetting = array_values(array_filter($owners, $isForgotten));
				if ($forgetting !== []) {
					$this->compareRows($forgetting, $name);
				}
				$this->compare($loaded, $parents);
			}
		}
	}

	/** @param non-empty-list<Model> $owners */
	private function compareRows(array $owners, string $name): void
	{
		$loaded = self::related($owners, $name);
		$closure = $this->before->constraints->of($owners[0], $name);
		$isAltered = static fn (Model $one): bool => $one->getRelations() !== [] || self::changes($one) !== [];
		$mayBeComplete = $closure === null && count($loaded) === count($owners) && !array_filter($loaded, $isAltered);
		if ($mayBeComplete && Merge::relation($owners[0], $name) instanceof BelongsTo) {
			// Each owner already has the only row that it can have.
			return;
		}
		$copies = array_map(static fn (Model $one): Model => $one->withoutRelations(), $owners);
		$twins = array_map(fn (Model $one): ?Model => $this->twins[spl_object_id($one)] ?? null, $owners);
		$twins = array_values(array_filter(array_filter($twins), static fn ($one) => $one->relationLoaded($name)));
		$isUsers = in_array($owners[0], $this->users, true);
		// The definition of the parent's relation can load this one, with a constraint that stays.
		$all = $twins === [] ? self::load($copies, $name, $isUsers ? $closure : null) : self::related($twins, $name);
		$losesClosure = $closure !== null && $twins === [] && !$isUsers;
		$byKey = array_combine(array_map(static fn (Model $one): string => (string) self::identity($one), $all), $all);
		$losesChange = false;
		foreach ($loaded as $model) {
			$twin = $byKey[self::identity($model) ?? ''] ?? $model->withoutRelations();
			$this->twins[spl_object_id($model)] = $twin;
			// A listener for "retrieved" makes its changes again.
			$losesChange = $losesChange || array_diff_key(self::changes($model), self::changes($twin)) !== [];
		}
		// Without their keys, the rows can only be counted.
		$keys = array_map(self::identity(...), $loaded);
		$hasOthers = !in_array(null, $keys, true) && array_diff(array_map(self::identity(...), $all), $keys) !== [];
		// A closure can also add rows or columns, or sort them.
		$losesShape = $losesClosure && self::shape($all) !== self::shape($loaded);
		// The relation may have been set in another way after its load with the closure.
		$hasOthers = $hasOthers || ($closure !== null && count($all) < count($loaded));
		if ($hasOthers || count($all) > count($loaded) || $losesShape || $losesChange) {
			$cause = new LogicException("The relation \"$name\" was loaded before the lock of $this->label, and "
				. 'would lose its constraint or an unsaved change under the lock. Load it in middleware that runs '
				. 'after the bindings, or let earlier code read it from the copy that $user->withoutRelations() '
				. 'returns');
			report($cause);
			// A 409, because another request may just have added a row.
			throw new ConflictHttpException('The resource has changed. Try again.', $cause);
		}
		if ($losesClosure) {
			$values = self::values($all);
			$this->laterChecks[] = static fn (): bool => self::values(self::load($copies, $name)) !== $values;
		}
	}

	/**
	 * @param non-empty-list<Model> $copies
	 * @return list<Model>
	 */
	public static function load(array $copies, string $name, ?Closure $closure = null): array
	{
		// A relation can depend on its owner's attributes, which an eager load does not give it.
		$load = static fn (): mixed => count($copies) === 1 && $closure === null
			? $copies[0]->setRelation($name, $copies[0]->$name()->getResults())
			: (new Collection($copies))->load($closure === null ? $name : [$name => $closure]);
		// A relation that cannot be read now will fail when it is used, and may never be.
		return rescue($load, report: false) === null ? [] : self::related($copies, $name);
	}

	/** @return array<mixed> the unsaved columns. Merely reading a cast object can make its column dirty */
	private static function changes(Model $model): array
	{
		$isPlain = static fn (int|string $column): bool => !is_object($model->getAttributeValue((string) $column));
		$changes = array_intersect_key($model->getDirty(), $model->getRawOriginal());
		return array_filter($changes, $isPlain, ARRAY_FILTER_USE_KEY);
	}

	public static function identity(Model $model): ?string
	{
		$key = RowKey::of($model);
		return $key === null ? null : "{$model->getTable()} $key";
	}

	/**
	 * @param list<Model> $models
	 * @return list<mixed>
	 */
	private static function shape(array $models): array
	{
		return array_map(static fn (Model $one) => [self::identity($one), array_keys($one->getRawOriginal())], $models);
	}

	/**
	 * @param list<Model> $models
	 * @return list<string> the columns of each row and of its pivot
	 */
	private static function values(array $models): array
	{
		$columns = static fn (mixed $one): array => $one instanceof Model ? $one->getRawOriginal() : [];
		return array_map(
			static fn (Model $one): string => RowKey::text([$columns($one), array_map($columns, $one->getRelations())]),
			$models,
		);
	}

	/**
	 * @param list<Model> $owners
	 * @return list<Model>
	 */
	private static function related(array $owners, string $name): array
	{
		return self::stored(array_map(static fn (Model $one): mixed => $one->getRelation($name), $owners));
	}

	/**
	 * @param list<mixed> $relations the values of loaded relations
	 * @return list<Model>
	 */
	public static function stored(array $relations): array
	{
		$related = collect($relations)->flatten(1);
		return array_values($related->filter(static fn ($one): bool => $one instanceof Model && $one->exists)->all());
	}
}
