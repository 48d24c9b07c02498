<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Closure;
use Illuminate\Contracts\Database\Query\Expression;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Database\Connection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Query\Builder;
use Illuminate\Support\Testing\Fakes\EventFake;
use RedisLock\Laravel\Writes\ConnectionName;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Worker\Printable;
use WeakMap;

/**
 * Refuses to save a model from before the lock over a value that somebody else has changed since. It looks at the
 * UPDATE and not at the model's events, so it also covers quiet saves. A model that Eloquent has announced under the
 * lock costs no query.
 *
 * @internal
 */
final class StaleSaves
{
	/** The extra asterisks make these patterns our own, so that forget() leaves the application's listeners alone. */
	private const EVENTS = ['eloquent.retrieved: ***', 'eloquent.created: ***'];

	/** Enough stack frames to get from a statement to the model that sends it, also through builders of its own. */
	private const DEPTH = 24;

	/** Exists while this process runs fenced code. */
	private static ?self $active = null;

	/** @var array<int, true> the running locks, by their numbers. Fibers can end them in any order */
	private array $locks = [];

	private int $lastLock = 0;

	/** @var WeakMap<Model, int> the number of the last lock that had begun when each model was known to be current */
	private WeakMap $current;

	private readonly OwnWrites $writes;

	private function __construct(private readonly ?Dispatcher $events)
	{
		$this->current = new WeakMap();
		$this->writes = new OwnWrites();
		$events?->listen(self::EVENTS, static fn (string $event, array $models) => self::markCurrent($models[0] ?? null));
	}

	/** Runs the code of one fenced lock. */
	public static function refuseIn(Closure $work): mixed
	{
		$events = Model::getEventDispatcher();
		$check = self::$active ??= new self($events instanceof EventFake ? $events->dispatcher : $events);
		$check->locks[$lock = ++$check->lastLock] = true;
		try {
			return $work();
		} finally {
			unset($check->locks[$lock]);
			if ($check->locks === []) {
				self::$active = null;
				foreach (self::EVENTS as $event) {
					$check->events?->forget($event);
				}
			}
		}
	}

	public static function markCurrent(mixed $model): void
	{
		if (self::$active !== null && $model instanceof Model) {
			self::$active->current[$model] = self::$active->lastLock;
		}
	}

	/** @throws StaleModelException */
	public static function beforeStatement(Connection $db, string $sql): void
	{
		if (self::$active === null || !OwnWrites::mayUpdate($sql) || $db->pretending()) {
			return;
		}
		$query = null;
		foreach (debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT | DEBUG_BACKTRACE_IGNORE_ARGS, self::DEPTH) as $frame) {
			$object = $frame['object'] ?? null;
			$method = $frame['function'];
			if ($object instanceof Builder && $method === 'update') {
				$query ??= $object;
			} elseif ($method === 'fireModelEvent' || $method === 'dispatch') {
				// The statement is a listener's.
				break;
			} elseif ($object instanceof Model && $query?->from === $object->getTable()) {
				if ($method === 'performUpdate') {
					self::$active->check($object, $query, $db);
				}
				$isOwn = $method === 'performUpdate' || $method === 'incrementOrDecrement';
				if ($isOwn && self::$active->writes->addModel($object, isAssigned: $method === 'performUpdate')) {
					return;
				}
			}
		}
		self::$active->writes->addStatement($sql, $query);
	}

	private function check(Model $model, Builder $update, Connection $db): void
	{
		// What an outer lock has read is from before an inner one.
		$isCurrent = ($this->current[$model] ?? 0) >= array_key_last($this->locks);
		if ($isCurrent || Scope::claimsOn(ConnectionName::of($db)) === []) {
			return;
		}
		// A touch() and an expression do not depend on the model's values.
		$written = array_filter($model->getDirty(), static fn (mixed $value): bool => !$value instanceof Expression);
		unset($written[(string) $model->getUpdatedAtColumn()]);
		if (array_intersect_key($written, $model->getRawOriginal()) === []) {
			return;
		}
		$outdated = self::outdatedColumns($model, self::rowOf($update, $db));
		if ($outdated === []) {
			self::markCurrent($model);
		}
		foreach (array_keys(array_intersect_key($outdated, $written)) as $column) {
			if (!$this->writes->explain($model, (string) $column)) {
				throw new StaleModelException(sprintf(
					'This %s was read before the lock, and its column "%s" has changed since, so saving it would '
						. 'overwrite that change. Load the model under the lock, or call refresh() there before you use it',
					$model::class,
					Printable::text((string) $column),
				));
			}
		}
	}

	/** @return array<mixed> the row that the update will change, or nothing if there is none */
	private static function rowOf(Builder $update, Connection $db): array
	{
		if ($db->getDriverName() === 'sqlite' && $db->transactionLevel() > 0) {
			// SQLite has no row locks, and only waits for another writer if the transaction has not read yet.
			$db->table($update->from)->whereRaw('0')->delete();
		}
		// A locking read waits as the update would, and starts no snapshot. Plain SQL passes a builder's cache.
		$query = $update->clone()->lockForUpdate();
		return (array) $db->selectOne($query->toSql(), $query->getBindings(), false);
	}

	/**
	 * @param array<mixed> $row
	 * @return array<mixed> the columns whose original value the row no longer has, as keys
	 */
	private static function outdatedColumns(Model $model, array $row): array
	{
		$original = $model->getRawOriginal();
		$differs = static fn (mixed $value, int|string $column): bool => array_key_exists($column, $original)
			&& !StoredValue::mayBeFrom($model, $value, $original[$column]);
		$outdated = array_filter($row, $differs, ARRAY_FILTER_USE_BOTH);
		if ($outdated === []) {
			return [];
		}
		// A model can convert its columns as it is read.
		$converted = $model->newModelQuery()->hydrate([$row])->first()?->getRawOriginal() ?? $row;
		return array_intersect_key($outdated, array_filter($converted, $differs, ARRAY_FILTER_USE_BOTH));
	}
}
