<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use Psr\Log\LoggerInterface;
use RedisLock\Common\Support\Printable;
use RedisLock\Common\Support\Uninterrupted;
use RedisLock\FailureException;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Deferred\DeferredMessages;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Requirements\Requirement;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Support\ClosureMiddleware;
use RuntimeException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\DelayedMessageHandlingException;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Throwable;

/**
 * Runs a callback of Fenced::run() through Locker. A callback has no queue, so it fails if its lock stays busy.
 *
 * @internal
 */
final class CallbackRunner
{
	/** @param Closure(): Locker $locker lazy, because a controller may inject Fenced and not call it */
	public function __construct(
		private readonly Closure $locker,
		private readonly Requirements $requirements,
		private readonly Checkpoints $checkpoints,
		private readonly Dispatches $dispatches,
		private readonly ?MiddlewareInterface $afterCurrentBus,
		private readonly ?LoggerInterface $logger,
		private readonly DeferredMessages $deferred,
	) {
	}

	/**
	 * @param array<mixed> $names as the application has passed them
	 * @param Closure(list<MessageLock>): mixed $callback gets one lock for each name
	 */
	public function run(array $names, Locked $options, Closure $callback, string $label): mixed
	{
		$required = $this->requirements->requirement(array_values($names), $options);
		$result = null;
		// Keep the result away from Locker, which would mistake a returned envelope for the envelope of a handled
		// message.
		$handler = static function (Dispatch $dispatch) use ($callback, &$result): void {
			$result = $callback($dispatch->listedLocks());
		};
		$steps = fn (Dispatch $in) => $this->lock($in, $required, Work::ofCallback($callback, $label), $handler);
		$this->deferMessagesOf(function () use ($steps): void {
			// Check the locks of the handler or callback that has called run(), if there is one.
			$this->checkpoints->beforeDispatch();
			$this->dispatches->run(null, false, $steps);
		}, $label);
		return $result;
	}

	/**
	 * Holds deferred messages back until the lock is released. It runs the work as a middleware, because
	 * dispatch_after_current_bus can only wrap a middleware.
	 */
	private function deferMessagesOf(Closure $run, string $label): void
	{
		if ($this->afterCurrentBus === null) {
			$run();
			return;
		}
		$problem = null;
		$attempt = function (Envelope $envelope) use ($run, &$problem): Envelope {
			$problem = $this->deferred->attempt($run);
			return $envelope;
		};
		try {
			$this->afterCurrentBus->handle(new Envelope($run), ClosureMiddleware::stack($attempt));
		} catch (DelayedMessageHandlingException $late) {
			if ($problem === null) {
				throw $late;
			}
			$this->logger?->error(
				'Callback {callback} has failed, and so has a message that it deferred: {problem}',
				Printable::context(['callback' => $label, 'problem' => $late->getMessage(), 'exception' => $late]),
			);
		}
		if ($problem !== null) {
			try {
				throw $problem;
			} finally {
				// Clear the variable, because the exception's trace may hold the closure above. That reference cycle
				// would keep a connection open.
				$problem = null;
			}
		}
	}

	/** @param Closure(Dispatch): void $handler */
	private function lock(Dispatch $dispatch, Requirement $required, Work $work, Closure $handler): void
	{
		$locker = ($this->locker)();
		try {
			$acquire = static fn (): bool => $locker->acquire($dispatch, $required, $work, $required->wait);
			$isHeld = Uninterrupted::run($acquire);
		} catch (Throwable $failure) {
			$dispatch->giveUpLock();
			throw $failure;
		}
		if (!$isHeld) {
			$locker->reportWaitForOwnLock($dispatch, $required, $work);
			$owner = $dispatch->isRunningUnder($dispatch->busyLock()) ? 'the code that called run()' : 'another owner';
			$context = Printable::context(['callback' => $work->label(), 'lock' => $dispatch->busyLock()]);
			$this->logger?->info('Callback {callback}: lock "{lock}" is already held.', $context);
			throw $dispatch->explainBusyLock('the callback has not run', $owner);
		}
		try {
			$locker->run($dispatch, $required, $work, static fn () => $handler($dispatch));
		} catch (LockHeldElsewhereException | FailureException $problem) {
			if (!in_array(true, array_column($dispatch->claims(), 'hasWritten'), true)) {
				throw $problem;
			}
			// Replace the inner lock's exception, because it tells the caller of run() that nothing has run.
			throw new RuntimeException(Printable::text("The callback at {$work->label()} had already written under the "
				. "lock \"$required->name\" when an inner lock failed, so a retry can repeat what it has committed. "
				. 'Acquire all locks before you write. If the inner work is optional, you can instead catch its '
				. "exception inside the callback. The inner lock said: {$problem->getMessage()}"), 0, $problem);
		}
	}
}
