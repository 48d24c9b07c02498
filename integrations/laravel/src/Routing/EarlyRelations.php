<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Routing;

use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use RedisLock\Laravel\Support\Reporter;
use RedisLock\Worker\Report;
use WeakMap;

/**
 * Warns of the relations that a user had before a route's lock, and has lost in its reload.
 *
 * It only compares names. It never calls a relation's method, because such a method may query, write or throw.
 *
 * @internal
 */
final class EarlyRelations
{
	private const REMEDY = "It leaves the user's JSON, and comes back as other objects, without constraints, counts or "
		. 'unsaved attributes. Load it in middleware that runs after the bindings. If earlier code, such as a rate '
		. 'limiter, needs it too, let that code read it from the copy that $user->withoutRelations() returns.';

	/** @var WeakMap<Model, list<string>> the paths of each user's relations */
	private WeakMap $before;

	/** @param string $label names the route */
	public function __construct(private readonly string $label)
	{
		$this->before = new WeakMap();
	}

	public function remember(mixed $user): void
	{
		if ($user instanceof Model) {
			$this->before[$user] = self::paths($user);
		}
	}

	/** Call this directly after the user's reload, because later code may load a relation again. */
	public function warnOfUnset(mixed $user): void
	{
		if (!$user instanceof Model || !isset($this->before[$user])) {
			return;
		}
		$unset = array_diff($this->before[$user], self::paths($user));
		foreach ($unset as $path) {
			// Leave out "team.owner" if "team" is reported, because one remedy covers both.
			if (!in_array(substr($path, 0, (int) strrpos($path, '.')), $unset, true)) {
				$what = "the route $this->label unsets the user's relation \"$path\", which was loaded before its lock";
				Reporter::log(new Report('unset-relation', $what, self::REMEDY));
			}
		}
	}

	/**
	 * Lists the loaded relations, such as "team" and "team.owner". The first member stands for a whole collection.
	 *
	 * @param list<Model> $parents the models that are already being listed, because relations can lead back to them
	 * @return list<string>
	 */
	private static function paths(mixed $model, array $parents = []): array
	{
		if (!$model instanceof Model || in_array($model, $parents, true)) {
			return [];
		}
		$paths = [];
		foreach ($model->getRelations() as $name => $loaded) {
			$paths[] = (string) $name;
			$related = $loaded instanceof Collection ? $loaded->first() : $loaded;
			foreach (self::paths($related, [...$parents, $model]) as $path) {
				$paths[] = "$name.$path";
			}
		}
		return $paths;
	}
}
