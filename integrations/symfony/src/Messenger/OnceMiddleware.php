<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use Closure;
use Fiber;
use RedisLock\Symfony\Writes\OnceCall;
use Symfony\Component\Messenger\Bridge\Doctrine\Transport\DoctrineTransport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\SendMessageToTransportsEvent;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Middleware\StackMiddleware;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;
use Symfony\Component\Messenger\Stamp\FlushBatchHandlersStamp;
use Symfony\Component\Messenger\Stamp\NoAutoAckStamp;
use Symfony\Component\Messenger\Transport\Sync\SyncTransport;
use Throwable;

/**
 * Decorates dispatch_after_current_bus, whose messages are Symfony's after-commit work. A failure drops them, and the
 * retry skips the callback that dispatched them. So this marks the id, and fails a message that ends by skipping one.
 *
 * @internal
 */
final class OnceMiddleware implements MiddlewareInterface
{
	/** @var array<int, array{skipped: ?Throwable, marks: list<Closure>}> of the innermost message in each fiber */
	private array $attempts = [];

	public function __construct(private readonly MiddlewareInterface $inner)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		foreach ($envelope->last(DispatchAfterCurrentBusStamp::class) === null ? [] : OnceCall::current() as $call) {
			$stack = self::countUntilPassed($call, $stack);
		}
		$fiber = $this->fiber();
		$outer = $this->attempts[$fiber] ?? null;
		$this->attempts[$fiber] = ['skipped' => null, 'marks' => []];
		try {
			$handled = $this->inner->handle($envelope, $stack);
		} catch (Throwable $problem) {
			foreach ($this->attempts[$fiber]['marks'] as $mark) {
				$mark();
			}
			throw $problem;
		} finally {
			['skipped' => $skipped, 'marks' => $marks] = $this->attempts[$fiber];
			unset($this->attempts[$fiber]);
			if ($outer !== null) {
				// The deferred messages wait for the outermost one.
				$this->attempts[$fiber] = ['marks' => [...$outer['marks'], ...$marks]] + $outer;
			}
		}
		// In a batch, the id may be another message's.
		$batch = $handled->last(NoAutoAckStamp::class) ?? $handled->last(FlushBatchHandlersStamp::class);
		if ($skipped !== null && $batch === null) {
			throw new UnrecoverableMessageHandlingException($skipped->getMessage(), 0, $skipped);
		}
		return $handled;
	}

	/**
	 * @param Throwable|null $skipped if it has skipped a marked id. A handler that works in pages does that on its
	 *        way, so only its last call counts
	 * @param Closure|null $mark marks the id, and is called if the message fails
	 * @return bool whether a message is being handled
	 */
	public function afterOnce(?Throwable $skipped, ?Closure $mark): bool
	{
		$marks = $this->attempts[$this->fiber()]['marks'] ?? null;
		if ($marks !== null) {
			$this->attempts[$this->fiber()] = ['skipped' => $skipped, 'marks' => $mark ? [...$marks, $mark] : $marks];
		}
		return $marks !== null;
	}

	public function onSend(SendMessageToTransportsEvent $event): void
	{
		foreach (OnceCall::current() as $call) {
			foreach ($event->getSenders() as $sender) {
				if (!$sender instanceof SyncTransport) {
					$call->beforeSend($event->getEnvelope()->getMessage()::class, $sender instanceof DoctrineTransport);
				}
			}
		}
	}

	private static function countUntilPassed(OnceCall $call, StackInterface $rest): StackInterface
	{
		$call->deferred++;
		return new StackMiddleware(new class ($call, $rest) implements MiddlewareInterface {
			public function __construct(private readonly OnceCall $call, private readonly StackInterface $rest)
			{
			}

			public function handle(Envelope $envelope, StackInterface $stack): Envelope
			{
				$passed = $this->rest->next()->handle($envelope, $this->rest);
				$this->call->deferred--;
				return $passed;
			}
		});
	}

	private function fiber(): int
	{
		return spl_object_id(Fiber::getCurrent() ?? $this);
	}
}
