<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Closure;
use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Database\Connection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Jobs\Job as BaseJob;
use RedisLock\Laravel\Support\QueryHooks;
use Serializable;
use WeakMap;
use WeakReference;

/**
 * Watches Laravel restore a job's models, so that the reload needs nothing from the payload. Whenever a restoration
 * asks for its connection or sends a query, the call stack shows the restoring method and its ModelIdentifier.
 *
 * From the start of a job until its work begins, the watcher wraps Eloquent's connection resolver. Model events cannot
 * replace that, because a cache, a listener or withoutEvents() hides them, and because they cost time for each row.
 *
 * The queue's listeners own this object. It is registered in QueryHooks for as long as it watches.
 *
 * The watch costs a job without a lock about two backtraces, and one more for each eager load before its work.
 *
 * @internal
 */
final class Watcher
{
	/** Enough stack frames to get from a connection to a restoration, and usually to its job too. */
	private const DEPTH = 18;

	private const RESTORING = [
		'restoreModel' => true, 'restoreCollection' => true,
		'getRestoredPropertyValue' => true, '__unserialize' => true,
	];

	/** The methods on the call stack that show which stage each running job has reached. */
	private const TELLING = ['fire' => true, 'dispatchThroughMiddleware' => true, 'dispatchNow' => true]
		+ self::RESTORING;

	/**
	 * After how many uses of a database the watcher checks whether the job's work has begun. That check reads the whole
	 * call stack. The first use is not checked, because a job that wraps another job may look something up before it
	 * unserializes the inner job.
	 */
	private const FIRST_CHECK = 2;
	private const NEXT_CHECK = 10;

	/** Ends the watch after this many checks, for cases in which we cannot tell when the restorations are over. */
	private const MAX_CHECKS = 20;

	/**
	 * Limits how many uses are skipped as part of a running restoration. If the application unsets a variable of the
	 * restored object, it looks as if Laravel had not assigned that variable yet.
	 */
	private const MAX_SKIPS = 30;

	/**
	 * The watcher that is watching now. It is not taken from the container, because a job can boot a second application
	 * with its own watcher.
	 */
	private static ?self $active = null;

	/** The wrapper around Eloquent's resolver. It is reused for each job, until Eloquent gets another resolver. */
	private ?WatchedResolver $wrapper = null;

	private bool $isPaused = false;

	/** Whether the next query belongs to a connection that the resolver has just reported. */
	private bool $expectsQuery = false;

	private int $usesLeft = 0;

	private int $skipsLeft = 0;

	private int $checksLeft = 0;

	private bool $beganWithRestoration = false;

	/**
	 * @var array{WeakReference<object>, array-key}|null an object that Laravel is restoring and whose models are all
	 *        recorded already, and the name of the last property into which Laravel will restore a model or a
	 *        collection
	 */
	private ?array $recorded = null;

	/** @var WeakMap<Job, true> the jobs that were still running when a watch ended. An entry goes with its job */
	private WeakMap $unwatched;

	public function __construct()
	{
		$this->unwatched = new WeakMap();
	}

	/** Starts watching. Call it before Laravel restores a job. */
	public function start(): void
	{
		$this->expectsQuery = false;
		$this->recorded = null;
		$this->usesLeft = self::FIRST_CHECK;
		$this->checksLeft = self::MAX_CHECKS;
		Constraints::$ofJob = null;
		LoadedMembers::forgetRows();
		self::$active = $this;
		// Watch the queries too, because a model that overrides getConnection() does not ask Eloquent's resolver.
		QueryHooks::$active[self::class] = $this;
		$resolver = Model::getConnectionResolver();
		if ($resolver !== null && !$resolver instanceof WatchedResolver && !$resolver instanceof CurrentRows) {
			if ($this->wrapper?->inner !== $resolver) {
				$this->wrapper = new WatchedResolver($resolver, self::noticeConnection(...));
			}
			Model::setConnectionResolver($this->wrapper);
		}
	}

	/** Whether something may have been unserialized for this job while nobody was watching. */
	public static function hasGap(Job $queued): bool
	{
		return self::$active === null || isset(self::$active->unwatched[$queued]);
	}

	/** Keeps the reload's own restorations out of the records. */
	public static function ignoring(Closure $reload): void
	{
		$watcher = self::$active;
		if ($watcher === null) {
			$reload();
			return;
		}
		$wasPaused = $watcher->isPaused;
		$watcher->isPaused = true;
		try {
			$reload();
		} finally {
			$watcher->isPaused = $wasPaused;
		}
	}

	/** Notices a query. */
	public function __invoke(Connection $db, string $sql): void
	{
		// Look for " in (" first. Every eager load contains it, so most other queries need no backtrace.
		if (!$this->isPaused && str_contains($sql, ' in (')) {
			LoadedMembers::watch(debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT, self::DEPTH));
		}
		if (!$this->expectsQuery) {
			$this->look($db);
		}
		$this->expectsQuery = false;
	}

	/**
	 * Receives a connection from the wrapped resolver. This can also happen after the watch has ended, because the
	 * application may keep the wrapper.
	 */
	private static function noticeConnection(Connection $db): void
	{
		$watcher = self::$active;
		if ($watcher !== null) {
			$watcher->expectsQuery = true;
			$watcher->look($db);
		}
	}

	/**
	 * Checks the call stack for a restoration. Every job passes here, with or without a lock, so this reads as little
	 * of the stack as it can.
	 */
	private function look(Connection $db): void
	{
		if ($this->isPaused || $this->isInRecordedOwner()) {
			return;
		}
		if (--$this->usesLeft <= 0 && $this->stopIfAtWork()) {
			return;
		}
		// Fetch the arguments only if they are probably needed, because they make a backtrace three times as expensive.
		// A job's first use of the database is often like the previous job's.
		$isFirst = $this->usesLeft === self::FIRST_CHECK - 1;
		if (!$isFirst || !$this->beganWithRestoration) {
			$methods = array_column(debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, self::DEPTH), 'function');
			if (!self::isRestoring($methods)) {
				// Ignore a lazy load unless an eager load has been recorded before it.
				$isLoading = Constraints::$ofJob === null
					? in_array('eagerLoadRelation', $methods, true)
					: Constraints::isLoading($methods);
				if ($isLoading) {
					Constraints::$ofJob ??= new Constraints();
					Constraints::$ofJob->record(debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT, self::DEPTH));
				}
				return;
			}
		}
		$isRecorded = $this->record(debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT, self::DEPTH), $db)
			?? $this->record(debug_backtrace(), $db);
		if ($isFirst) {
			$this->beganWithRestoration = (bool) $isRecorded;
		}
	}

	/** @param list<string> $methods */
	private static function isRestoring(array $methods): bool
	{
		return array_intersect_key(self::RESTORING, array_flip($methods)) !== [];
	}

	private function isInRecordedOwner(): bool
	{
		$owner = $this->recorded === null ? null : $this->recorded[0]->get();
		$variables = (array) $owner;
		$last = $this->recorded[1] ?? 0;
		// Treat the owner as still being restored until its last queued variable is set, because Laravel assigns the
		// variables in order. A variable without a type is null before that, but can also be null afterwards. So null
		// only counts in a job that has no queue entry yet, which Laravel sets after the restoration.
		$isRestoring = !array_key_exists($last, $variables)
			|| ($variables[$last] === null && array_key_exists('job', $variables) && $variables['job'] === null);
		if ($owner !== null && $isRestoring && $this->skipsLeft-- > 0) {
			return true;
		}
		$this->recorded = null;
		return false;
	}

	/**
	 * @param list<array<string, mixed>> $frames
	 * @return bool|null true if a restoration was recorded, and false if none is running. Null if one is running, but
	 *        the frames do not reach its job
	 */
	private function record(array $frames, Connection $db): ?bool
	{
		$identifier = null;
		$restorer = null;
		$owners = [];
		$isInMiddleware = false;
		foreach ($frames as $frame) {
			if ($identifier === null && !($frame['args'][0] ?? null) instanceof ModelIdentifier) {
				continue;
			}
			$object = $frame['object'] ?? null;
			$method = $frame['function'];
			if ($owners === [] && ($frame['args'][0] ?? null) instanceof ModelIdentifier) {
				// Take the outermost call, because the job can override Laravel's method, and call its parent.
				$identifier = $frame['args'][0];
				$restorer = $object !== null && Restorer::is($object) ? $object : $restorer;
			} elseif ($identifier !== null && $method === 'fire' && $object instanceof Job) {
				$seen = Restorations::of($object);
				$this->recorded = $seen->add($object, $identifier, $restorer, $owners, $db, $isInMiddleware);
				$this->skipsLeft = self::MAX_SKIPS;
				return true;
			} elseif ($object !== null && self::isUnserializing($object, $method)) {
				$owners[] = [$object, $frame['args'] ?? []];
			} elseif ($method === 'dispatchThroughMiddleware') {
				$isInMiddleware = true;
			}
		}
		return $identifier === null ? false : null;
	}

	private static function isUnserializing(object $object, string $method): bool
	{
		return $method === '__unserialize' || $method === '__wakeup'
			|| ($object instanceof Serializable && str_ends_with($method, 'serialize'));
	}

	/**
	 * Stops watching once all running jobs have passed their middleware. The innermost job is not enough, because a job
	 * can run inside the middleware of another.
	 */
	private function stopIfAtWork(): bool
	{
		$this->usesLeft = self::NEXT_CHECK;
		$frames = debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT | DEBUG_BACKTRACE_IGNORE_ARGS);
		$jobs = [];
		$unfinished = $atWork = $pipelines = 0;
		$isRestoring = false;
		foreach (array_column($frames, 'function') as $at => $method) {
			if (!isset(self::TELLING[$method])) {
				continue;
			}
			if ($method === 'fire' && ($frames[$at]['object'] ?? null) instanceof Job) {
				$jobs[] = $frames[$at]['object'];
				$unfinished += (int) !self::isDone($frames[$at]['object']);
			}
			// Check who has called the bus, because middleware can use the bus too.
			$caller = $frames[$at + 1]['object'] ?? null;
			$atWork += (int) ($method === 'dispatchNow' && $caller instanceof CallQueuedHandler);
			$pipelines += (int) ($method === 'dispatchThroughMiddleware');
			$isRestoring = $isRestoring || isset(self::RESTORING[$method]);
		}
		$isInMiddleware = $pipelines > $atWork;
		// Give up after a limited number of checks, so that the watch also ends for a job that unserializes in a loop,
		// and under the application's own job handler.
		$isNeeded = $unfinished > $atWork
			? $isRestoring || $isInMiddleware || --$this->checksLeft > 0
			: $isRestoring && --$this->checksLeft > 0;
		if ($isNeeded) {
			return false;
		}
		foreach ($jobs as $queued) {
			$this->unwatched[$queued] = true;
		}
		self::$active = null;
		unset(QueryHooks::$active[self::class]);
		$resolver = Model::getConnectionResolver();
		if ($resolver instanceof WatchedResolver) {
			Model::setConnectionResolver($resolver->inner);
		}
		return true;
	}

	/**
	 * Whether Laravel's handler has nothing left to restore. This is always false for any other handler, which may
	 * delete the job before it restores anything.
	 */
	private static function isDone(Job $queued): bool
	{
		return $queued instanceof BaseJob && $queued->getResolvedJob() instanceof CallQueuedHandler
			&& $queued->isDeletedOrReleased();
	}
}
