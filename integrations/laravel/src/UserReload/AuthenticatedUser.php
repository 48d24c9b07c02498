<?php

declare(strict_types=1);

namespace RedisLock\Laravel\UserReload;

use Illuminate\Auth\AuthenticationException;
use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\BelongsTo;
use Illuminate\Database\Eloquent\Relations\HasOne;
use Illuminate\Database\Eloquent\Relations\MorphOne;
use Illuminate\Database\Eloquent\Relations\Pivot;
use LogicException;
use RedisLock\Laravel\Reload\Batches;
use RedisLock\Laravel\Reload\CurrentRows;
use RedisLock\Laravel\Reload\Merge;
use Symfony\Component\HttpKernel\Exception\ConflictHttpException;

/**
 * Reloads the user of a locked route. The object stays the same, because Sanctum stores its token there.
 *
 * A joined column of the user gets the value of the user's own column of that name, and is removed if the model's
 * listeners replace a JSON column with its keys.
 *
 * If a guard has changed a column and then called syncOriginal(), that column gets its stored value back. On a related
 * model, such a change causes a 409 response instead, unless the controller lists FencedRoute, or another holder has
 * changed that column.
 *
 * @internal
 */
final class AuthenticatedUser
{
	/**
	 * @throws AuthenticationException if the user is gone or has a new password
	 * @throws ConflictHttpException if a model that middleware has set as the user's relation is gone
	 */
	public static function reload(mixed $user, ?string $guard): void
	{
		if (!$user instanceof Model || !Merge::hasId($user)) {
			return;
		}
		$rows = new CurrentRows([]);
		$read = $rows->read($user, $user->fresh(...)) ?? throw new LogicException('FencedRoute cannot reload the '
			. 'user, whose connection or table has changed since it was read. Switch tenants before "auth"');
		$fresh = $read[0];
		// Throw before the merge, or AuthenticateSession would store the new password in the old session.
		if ($fresh === null || self::isSignedOut($user, $fresh)) {
			throw new AuthenticationException(guards: [$guard]);
		}
		self::unsetRelations($user);
		// Keep to-one relations out of the merge, and reload them by key below. The merge could replace a team that
		// middleware has chosen with the user's default team. Let the merge see the pivot, which cannot always be read
		// by its key.
		$chosen = array_filter($user->getRelations(), static fn (mixed $loaded): bool => $loaded instanceof Model);
		unset($chosen['pivot']);
		$user->setRelations(array_diff_key($user->getRelations(), $chosen));
		$merge = new Merge($rows, new Batches($rows));
		$merge->model($user, $fresh->withoutRelations());
		// Add the fresh model's relations too, which are those that its class lists in $with.
		$user->setRelations($chosen + $user->getRelations() + $fresh->getRelations());
		if ($merge->byKey($chosen) !== []) {
			throw new ConflictHttpException('The resource has changed. Try again.');
		}
	}

	private static function isSignedOut(Model $user, Model $fresh): bool
	{
		$column = method_exists($user, 'getDeletedAtColumn') ? $user->getDeletedAtColumn() : null;
		if ($column !== null && $fresh->getRawOriginal($column) && !$user->getRawOriginal($column)) {
			return true;
		}
		$password = self::storedPassword($user);
		return $password !== null && $password !== self::storedPassword($fresh);
	}

	private static function storedPassword(Model $user): mixed
	{
		$stored = (clone $user)->setRawAttributes($user->getRawOriginal());
		// Catch the exception that a strict model throws if it has no password column.
		return $stored instanceof Authenticatable ? rescue($stored->getAuthPassword(...), null, false) : null;
	}

	/**
	 * Unsets the relations that Eloquent would load again, including those of the related models that remain.
	 *
	 * @param list<Model> $parents the models that are already being handled, because relations can lead back to them
	 */
	private static function unsetRelations(mixed $model, array $parents = []): void
	{
		if (!$model instanceof Model || !$model->exists || in_array($model, $parents, true)) {
			return;
		}
		foreach ($model->getRelations() as $name => $loaded) {
			if (self::wouldLoadAgain($model, $name, $loaded)) {
				$model->unsetRelation($name);
				continue;
			}
			foreach ($loaded instanceof Collection ? $loaded : [$loaded] as $related) {
				self::unsetRelations($related, [...$parents, $model]);
			}
		}
		// Empty the cache of accessors, which can hold a sum over a relation.
		$model->setRawAttributes($model->getAttributes());
	}

	/**
	 * Whether Eloquent would load the same relation again. Returns false if the name is no relation, or if middleware
	 * has evidently chosen the related model.
	 */
	public static function wouldLoadAgain(Model $model, string $name, mixed $loaded): bool
	{
		$relation = Merge::relation($model, $name);
		if ($relation === null || !$loaded instanceof Model || !Merge::hasId($loaded)) {
			return $relation !== null;
		}
		$pivots = array_filter($loaded->getRelations(), static fn (mixed $one): bool => $one instanceof Pivot);
		if ($pivots !== []) {
			return false;
		}
		$hasOne = ($relation instanceof HasOne || $relation instanceof MorphOne) && !$relation->isOneOfMany();
		if ($hasOne || $relation instanceof BelongsTo) {
			// Catch the exception that a strict model throws if its foreign key was not selected.
			return rescue(static fn (): bool => $relation->is($loaded), true, false);
		}
		return true;
	}
}
