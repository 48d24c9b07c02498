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
 * asks for its connection or sends a query, the call and its identifier are on the stack.
 *
 * From the start of a job until its work, it wraps Eloquent's connection resolver. Model events would not do,
 * because a cache, a listener or withoutEvents() hides them, and because they cost time for each row.
 *
 * The queue's listeners own it, and it is among the QueryHooks for as long as it watches.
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

	/** The methods that tell how far the running jobs have got. */
	private const TELLING = ['fire' => true, 'dispatchThroughMiddleware' => true, 'dispatchNow' => true]
		+ self::RESTORING;

	/**
	 * After how many uses of a database it checks whether the job is at work by now, which takes the whole stack. The
	 * first use is free, because an envelope may look something up before it unserializes another job.
	 */
	private const FIRST_CHECK = 2;
	private const NEXT_CHECK = 10;

	/** Limits the watch where we cannot tell when the restorations are over. */
	private const MAX_CHECKS = 20;

	/** The application can unset an owner's variable, which then looks as if Laravel had not assigned it yet. */
	private const MAX_SKIPS = 30;

	/** The one that is watching. Not the container's, because a job can boot a second application with its own. */
	private static ?self $active = null;

	/** Serves one job after the other, until Eloquent has another resolver. */
	private ?WatchedResolver $wrapper = null;

	private bool $isPaused = false;

	/** Whether the next query belongs to a connection that the resolver has just reported. */
	private bool $expectsQuery = false;

	private int $usesLeft = 0;

	private int $skipsLeft = 0;

	private int $checksLeft = 0;

	private bool $beganWithRestoration = false;

	/** @var array{WeakReference<object>, array-key}|null an owner that is fully recorded, and its last queued variable */
	private ?array $recorded = null;

	/** @var WeakMap<Job, true> the jobs that were still running when a watch ended. An entry goes with its job */
	private WeakMap $unwatched;

	public function __construct()
	{
		$this->unwatched = new WeakMap();
	}

	/** Call it before Laravel restores a job. */
	public function start(): void
	{
		$this->expectsQuery = false;
		$this->recorded = null;
		$this->usesLeft = self::FIRST_CHECK;
		$this->checksLeft = self::MAX_CHECKS;
		Constraints::$ofJob = null;
		LoadedMembers::forgetRows();
		self::$active = $this;
		// A model that overrides getConnection() does not ask Eloquent's resolver.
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
		// Every eager load has such a list, so most other queries are spared the backtrace.
		if (!$this->isPaused && str_contains($sql, ' in (')) {
			LoadedMembers::watch(debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT, self::DEPTH));
		}
		if (!$this->expectsQuery) {
			$this->look($db);
		}
		$this->expectsQuery = false;
	}

	/** A wrapper can outlast its watch, because the application may keep it. */
	private static function noticeConnection(Connection $db): void
	{
		$watcher = self::$active;
		if ($watcher !== null) {
			$watcher->expectsQuery = true;
			$watcher->look($db);
		}
	}

	/** Every job passes here, with or without a lock, so it reads as little of the stack as it can. */
	private function look(Connection $db): void
	{
		if ($this->isPaused || $this->isInRecordedOwner()) {
			return;
		}
		if (--$this->usesLeft <= 0 && $this->stopIfAtWork()) {
			return;
		}
		// Arguments make a backtrace three times as expensive. A job's first use is often like that of the last job.
		$isFirst = $this->usesLeft === self::FIRST_CHECK - 1;
		if (!$isFirst || !$this->beganWithRestoration) {
			$methods = array_column(debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, self::DEPTH), 'function');
			if (!self::isRestoring($methods)) {
				// A lazy load only matters after an eager one.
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
		// Laravel assigns the variables one after the other. One without a type can be null again afterwards, so we
		// only rely on it in a job, which then gets its entry in the queue.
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
	 * @return bool|null whether a restoration is running, or null if it is and the frames do not reach its job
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

	/** A job can run inside the middleware of another one, so all running jobs must have passed their middleware. */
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
			// Middleware can use the bus too.
			$caller = $frames[$at + 1]['object'] ?? null;
			$atWork += (int) ($method === 'dispatchNow' && $caller instanceof CallQueuedHandler);
			$pipelines += (int) ($method === 'dispatchThroughMiddleware');
			$isRestoring = $isRestoring || isset(self::RESTORING[$method]);
		}
		$isInMiddleware = $pipelines > $atWork;
		// Neither a job that unserializes in a loop nor a handler of the application's own is watched for ever.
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

	/** Whether Laravel's handler has nothing left to restore. Another handler can delete the job before it begins. */
	private static function isDone(Job $queued): bool
	{
		return $queued instanceof BaseJob && $queued->getResolvedJob() instanceof CallQueuedHandler
			&& $queued->isDeletedOrReleased();
	}
}
