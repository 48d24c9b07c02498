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
use WeakReference;

/**
 * Watches Laravel restore a job's models, so that the reload needs nothing from the payload. Whenever a restoration
 * asks for its connection or sends a query, the call and its identifier are on the stack.
 *
 * From the start of a job until its work, it wraps Eloquent's connection resolver. Model events would not do,
 * because a cache, a listener or withoutEvents() hides them, and because they cost time for each row.
 *
 * @internal
 */
final class Watcher
{
	/** Each look costs a backtrace, and we cannot tell when a handler of the application's own begins its work. */
	private const MAX_USES = 200;

	/** A job can be an envelope, which looks something up and then unserializes another job. */
	private const MAX_USES_AT_WORK = 3;

	public static bool $isOn = false;

	private static bool $isPaused = false;

	/** Call it before Laravel restores a job. */
	public static function start(): void
	{
		self::$isOn = true;
		// A model that overrides getConnection() does not ask Eloquent's resolver.
		QueryHooks::$active[self::class] = self::notice(...);
		Restorations::forgetFinished();
		$resolver = Model::getConnectionResolver();
		if ($resolver !== null && !$resolver instanceof WatchedResolver && !$resolver instanceof CurrentRows) {
			Model::setConnectionResolver(new WatchedResolver($resolver, self::notice(...)));
		}
	}

	/** Keeps the reload's own restorations out of the records. */
	public static function ignoring(Closure $reload): void
	{
		$wasPaused = self::$isPaused;
		self::$isPaused = true;
		try {
			$reload();
		} finally {
			self::$isPaused = $wasPaused;
		}
	}

	/** Records the restoration that is using the connection, and ends the watch once every running job is at work. */
	private static function notice(Connection $db): void
	{
		if (self::$isPaused || !self::$isOn) {
			return;
		}
		$frames = debug_backtrace();
		$methods = array_column($frames, 'function');
		$jobs = [];
		$from = 0;
		$isNeeded = false;
		foreach (array_keys($methods, 'fire', true) as $to) {
			$queued = $frames[$to]['object'] ?? null;
			if (!$queued instanceof Job) {
				continue;
			}
			$seen = Restorations::of($queued);
			$command = self::commandIn($frames, $methods, $from, $to, $isAtWork);
			$isRestoring = $from === 0 && self::record($queued, $seen, $frames, $to, $db);
			if (!$isRestoring || $isAtWork) {
				$seen->uses++;
			}
			$isOver = !$isRestoring && ($isAtWork ? ++$seen->usesAtWork >= self::MAX_USES_AT_WORK : self::isDone($queued));
			$isNeeded = $isNeeded || (!$isOver && $seen->uses < self::MAX_USES);
			$jobs[] = [$seen, $command];
			$from = $to;
		}
		if (!$isNeeded) {
			self::stop($jobs);
		}
	}

	/** Whether Laravel's handler has nothing left to restore. Another handler can delete the job before it begins. */
	private static function isDone(Job $queued): bool
	{
		return $queued instanceof BaseJob && $queued->getResolvedJob() instanceof CallQueuedHandler
			&& $queued->isDeletedOrReleased();
	}

	/** @param list<array{Restorations, object|null}> $jobs those that are running, each with its command */
	private static function stop(array $jobs): void
	{
		self::$isOn = false;
		unset(QueryHooks::$active[self::class]);
		foreach ($jobs as [$seen, $command]) {
			if (!$seen->hasGap && $command !== null) {
				$seen->command = WeakReference::create($command);
			}
			$seen->hasGap = true;
		}
		$resolver = Model::getConnectionResolver();
		if ($resolver instanceof WatchedResolver) {
			Model::setConnectionResolver($resolver->inner);
		}
	}

	/**
	 * @param list<array<string, mixed>> $frames
	 * @param list<string> $methods that of each frame
	 * @param bool|null $isAtWork set to whether the command has passed its middleware, which can use the bus too
	 * @param-out bool $isAtWork
	 * @return object|null what Laravel's handler is running between these frames
	 */
	private static function commandIn(array $frames, array $methods, int $from, int $to, ?bool &$isAtWork): ?object
	{
		$isAtWork = false;
		foreach (array_keys($methods, 'dispatchNow', true) as $at) {
			if ($at > $from && $at < $to && ($frames[$at + 1]['object'] ?? null) instanceof CallQueuedHandler) {
				$isAtWork = true;
			}
		}
		$command = null;
		foreach (array_keys($methods, 'dispatchThroughMiddleware', true) as $at) {
			if ($at > $from && $at < $to) {
				$command = $frames[$at]['args'][1] ?? null;
			}
		}
		return is_object($command) ? $command : null;
	}

	/**
	 * @param list<array<string, mixed>> $frames
	 * @param int $end the frame of the job's fire()
	 * @return bool whether a restoration is running
	 */
	private static function record(Job $queued, Restorations $seen, array $frames, int $end, Connection $db): bool
	{
		$identifier = null;
		$restorer = null;
		$owners = [];
		for ($at = 0; $at < $end; $at++) {
			$frame = $frames[$at];
			if ($owners === [] && ($frame['args'][0] ?? null) instanceof ModelIdentifier) {
				// Take the outermost call, because the job can override Laravel's method, and call its parent.
				$identifier = $frame['args'][0];
				$restorer = isset($frame['object']) && Restorer::is($frame['object']) ? $frame['object'] : $restorer;
			} elseif ($identifier !== null && isset($frame['object'])) {
				$method = $frame['function'];
				if ($method === '__unserialize' || $method === '__wakeup' || $method === 'unserialize') {
					$owners[] = [$frame['object'], $frame['args'] ?? []];
				}
			}
		}
		if ($identifier !== null && !isset($seen->all[spl_object_id($identifier)])) {
			$seen->add($queued, $identifier, $restorer, $owners, $db);
		}
		return $identifier !== null;
	}
}
