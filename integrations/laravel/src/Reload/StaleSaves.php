<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Contracts\Database\Query\Expression;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Database\Connection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Query\Builder;
use Illuminate\Support\Testing\Fakes\EventFake;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Queue\Caller;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Support\CallStack;
use RedisLock\Laravel\Support\QueryHooks;
use RedisLock\Laravel\Support\WildcardListeners;
use RedisLock\Laravel\Writes\ConnectionName;
use RedisLock\Laravel\Writes\OtherStatement;
use RedisLock\Pdo\Writes\Scope;
use WeakMap;

/**
 * Refuses to save a model that was read before the lock, if the save would overwrite a value that somebody else has
 * changed since. The check looks at the UPDATE and not at the model's events, so it also covers quiet saves. It costs
 * no query for a model whose "retrieved" or "created" event was fired under the lock.
 *
 * All running locks share one object, which lives for as long as any of them runs fenced work.
 *
 * We do not reload the models that a callback captures, or that a caller passes to a job without a queue, because that
 * would also change a deliberate copy of the old row.
 *
 * @internal
 */
final class StaleSaves
{
	/**
	 * Matches "retrieved" and "created" in one pattern, because Laravel compares each event's name with every pattern.
	 * The extra asterisks make the pattern unique to us, so that forget() leaves the application's listeners alone.
	 */
	private const EVENTS = 'eloquent.*re*ed: ***';

	/**
	 * Enough stack frames to get from a statement to the model that sends it, even if the model has its own builder
	 * classes.
	 */
	private const DEPTH = 24;

	/** Set by the first lock's begin(), and removed by the last lock's end(). */
	private static ?self $active = null;

	private int $lastLock = 0;

	/**
	 * @var WeakMap<Model, int> for each model: the number of the newest lock that had begun when the model was known to
	 *        be current
	 */
	private WeakMap $current;

	private readonly Conversions $conversions;

	private readonly OwnWrites $writes;

	private readonly UnsyncedSaves $unsynced;

	private function __construct(private readonly ?Dispatcher $events)
	{
		$this->current = new WeakMap();
		$this->conversions = new Conversions();
		$this->writes = new OwnWrites($this->conversions);
		$this->unsynced = new UnsyncedSaves();
		QueryHooks::$active[self::class] = $this;
		WildcardListeners::listen($events, self::EVENTS, function (string $event, array $payload): void {
			$isRead = str_starts_with($event, 'eloquent.retrieved: ') || str_starts_with($event, 'eloquent.created: ');
			if ($isRead && ($payload[0] ?? null) instanceof Model) {
				$this->current[$payload[0]] = $this->lastLock;
			}
		});
	}

	/** Starts checking saves. Call it before the work of a fenced lock, and call end() even if this method throws. */
	public static function begin(RunningLock $running, Caller $caller): void
	{
		$events = Model::getEventDispatcher();
		$check = self::$active ??= new self($events instanceof EventFake ? $events->dispatcher : $events);
		$running->number = ++$check->lastLock;
		if ($caller->isObserver) {
			$check->unsynced->addRunning();
		}
	}

	public static function end(RunningLock $running): void
	{
		$running->number = 0;
		$check = self::$active;
		if ($check !== null && self::innermostLock() === 0) {
			self::$active = null;
			unset(QueryHooks::$active[self::class]);
			WildcardListeners::forget($check->events, self::EVENTS);
		}
	}

	public static function markCurrent(mixed $model): void
	{
		$check = self::$active;
		if ($check !== null && $model instanceof Model) {
			$check->current[$model] = $check->lastLock;
		}
	}

	/** @param array<Model> $models the models of a queued job that has not started its work yet */
	public static function noteQueued(array $models): void
	{
		foreach ($models as $model) {
			self::$active?->unsynced->addQueued($model);
		}
	}

	/**
	 * Checks a statement before it is sent.
	 *
	 * @throws StaleModelException
	 */
	public function __invoke(Connection $db, string $sql): void
	{
		if (str_starts_with($sql, 'select ')) {
			if (str_ends_with($sql, ' limit 1')) {
				// Mark the model that is being refreshed as current. refresh() reads into a second object, and Eloquent
				// fires "retrieved" only for that object.
				self::markCurrent(CallStack::find(Model::class, 'refresh', self::DEPTH));
			}
			return;
		}
		if ($db->pretending() || !$this->writes->mayUpdate($sql)) {
			return;
		}
		$query = null;
		foreach (debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT | DEBUG_BACKTRACE_IGNORE_ARGS, self::DEPTH) as $frame) {
			switch ($frame['function']) {
				case 'update':
					$query ??= ($frame['object'] ?? null) instanceof Builder ? $frame['object'] : null;
					break;
				case 'fireModelEvent':
				case 'dispatch':
					// Stop searching, because an event listener has sent this statement, and not the model's own save.
					break 2;
				case 'performUpdate':
				case 'incrementOrDecrement':
					if (($frame['object'] ?? null) instanceof Model) {
						$model = $frame['object'];
						break 2;
					}
			}
		}
		if (isset($model) && $query?->from === $model->getTable()) {
			$this->check($model, $query, $db, $sql);
			if ($this->writes->addModel($model)) {
				return;
			}
		}
		if ($query !== null || OtherStatement::read($db, $sql)->mayWrite()) {
			$this->writes->addStatement($sql, $query);
		}
	}

	/** Returns the number of the innermost lock that runs fenced work, or 0 if there is none. */
	private static function innermostLock(): int
	{
		return max([0, ...array_column(RunningLock::all(), 'number')]);
	}

	private function check(Model $model, Builder $update, Connection $db, string $sql): void
	{
		// Compare with the innermost lock, because a model that was read under an outer lock may be stale under an
		// inner one.
		$isCurrent = ($this->current[$model] ?? 0) >= self::innermostLock();
		if ($isCurrent || Scope::claimsOn(ConnectionName::of($db)) === []) {
			return;
		}
		$written = array_intersect_key($model->getDirty(), $model->getRawOriginal());
		unset($written[(string) $model->getUpdatedAtColumn()]);
		// Ignore the columns that a touch(), an increment() or an expression sets, because their new values do not
		// depend on the model's old ones.
		$assigned = array_filter(
			$written,
			static function (mixed $value, int|string $column) use ($update, $sql): bool {
				$name = $update->getGrammar()->wrap((string) $column);
				return !$value instanceof Expression && str_contains($sql, "$name = ?");
			},
			ARRAY_FILTER_USE_BOTH,
		);
		if ($written === []) {
			return;
		}
		$row = self::rowOf($update, $db);
		$known = $this->unsynced->synced($model);
		$outdated = StoredValue::outdatedColumns($known, $row, $this->conversions);
		$isRivals = fn (int|string $column): bool => !$this->writes->explain($known, (string) $column, $row);
		$outdated = array_filter($outdated, $isRivals, ARRAY_FILTER_USE_KEY);
		if ($outdated === []) {
			self::markCurrent($model);
		}
		foreach (array_keys(array_intersect_key($outdated, $assigned)) as $column) {
			if ($this->conversions->isConfirmed($known, (string) $column, $update, $db)) {
				continue;
			}
			throw new StaleModelException(sprintf(
				'This %s was read before the lock, and its column "%s" has changed since, so saving it would overwrite '
					. 'that change. Load the model under the lock, or call refresh() there before you use it',
				$model::class,
				Printable::text((string) $column),
			));
		}
	}

	/** @return array<mixed> the row that the update will change, or nothing if there is none */
	private static function rowOf(Builder $update, Connection $db): array
	{
		if ($db->getDriverName() === 'sqlite' && $db->transactionLevel() > 0) {
			// Take SQLite's write lock with a DELETE that matches nothing. SQLite has no row locks, and only waits for
			// another writer if the transaction has not read yet.
			$db->table($update->from)->whereRaw('0')->delete();
		}
		// Use a locking read, which waits as the update would, and starts no snapshot. Send it as plain SQL, to bypass
		// a builder's cache.
		$query = $update->clone()->lockForUpdate();
		return (array) $db->selectOne($query->toSql(), $query->getBindings(), false);
	}
}
