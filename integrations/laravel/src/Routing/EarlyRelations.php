<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Routing;

use Closure;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\BelongsTo;
use LogicException;
use RedisLock\Laravel\Reload\AuthenticatedUser;
use RedisLock\Laravel\Reload\Merge;
use RedisLock\Laravel\Reload\RowKey;
use Symfony\Component\HttpKernel\Exception\ConflictHttpException;

/**
 * Refuses a user whose relation was loaded with a constraint. The reload unsets that relation, so it would come back
 * with rows that the application has excluded.
 *
 * @internal
 */
final class EarlyRelations
{
	/** @var list<Model> the users that have been checked */
	private array $users = [];

	/** @var list<Closure(): bool> each tells whether the rows of a relation that may have a constraint have changed */
	private array $laterChecks = [];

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
		$hasConstraint = $this->before->hasConstraint($name);
		$mayBeComplete = !$hasConstraint && count($loaded) === count($owners);
		if ($mayBeComplete && Merge::relation($owners[0], $name) instanceof BelongsTo) {
			// Each owner already has the only row that it can have.
			return;
		}
		$copies = array_map(static fn (Model $one): Model => $one->withoutRelations(), $owners);
		$all = self::load($copies, $name);
		// Without their keys, the rows can only be counted.
		$keys = array_map(self::identity(...), $loaded);
		$hasOthers = !in_array(null, $keys, true) && array_diff(array_map(self::identity(...), $all), $keys) !== [];
		if ($hasOthers || count($all) > count($loaded)) {
			$cause = new LogicException("The relation \"$name\" was loaded before the lock of $this->label, and "
				. 'lacks rows that it would have under the lock. If it has a constraint, load it in middleware that '
				. 'runs after the bindings, or let earlier code read it from the copy that $user->withoutRelations() '
				. 'returns');
			report($cause);
			// A 409, because another request may just have added a row.
			throw new ConflictHttpException('The resource has changed. Try again.', $cause);
		}
		if ($hasConstraint) {
			$values = self::values($all);
			$this->laterChecks[] = static fn (): bool => self::values(self::load($copies, $name)) !== $values;
		}
	}

	/**
	 * @param non-empty-list<Model> $copies
	 * @return list<Model> the relation's rows without any constraint
	 */
	private static function load(array $copies, string $name): array
	{
		// A relation can depend on its owner's attributes, which an eager load does not give it.
		$load = static fn (): mixed => count($copies) === 1
			? $copies[0]->setRelation($name, $copies[0]->$name()->getResults())
			: (new Collection($copies))->load($name);
		// A relation that cannot be read now will fail when it is used, and may never be.
		return rescue($load, report: false) === null ? [] : self::related($copies, $name);
	}

	private static function identity(Model $model): ?string
	{
		$key = RowKey::of($model);
		return $key === null ? null : "{$model->getTable()} $key";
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
		$related = collect($owners)->map(static fn (Model $one): mixed => $one->getRelation($name))->flatten(1);
		return array_values($related->filter(static fn ($one): bool => $one instanceof Model && $one->exists)->all());
	}
}
