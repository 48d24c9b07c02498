<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\HandlerArgumentsStamp;
use Symfony\Component\Messenger\Stamp\NoAutoAckStamp;
use Throwable;

/**
 * Stands directly before handle_message, inside all transactions of the bus.
 *
 * Messenger gives a batch handler no Acknowledger outside a worker, so the lock would take that argument's place. This
 * provides one, and flushes the batch at once, as the handler would without it.
 *
 * @internal
 */
final class HandlerMiddleware implements MiddlewareInterface
{
	public function __construct(private readonly LockMiddleware $locks)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$this->locks->beforeHandler();
		$arguments = $envelope->last(HandlerArgumentsStamp::class)?->getAdditionalArguments();
		return ($arguments[0] ?? null) instanceof MessageLock && $envelope->last(AckStamp::class) === null
			? self::handleAtOnce($envelope, $stack)
			: $stack->next()->handle($envelope, $stack);
	}

	private static function handleAtOnce(Envelope $envelope, StackInterface $stack): Envelope
	{
		$results = $problems = [];
		$failure = null;
		$acknowledge = static function (Envelope $handled, ?Throwable $problem) use (&$results, &$problems): void {
			if ($problem instanceof HandlerFailedException) {
				$problems += $problem->getWrappedExceptions();
			} elseif (($result = $handled->last(HandledStamp::class)) !== null) {
				$results[$result->getHandlerName()] = $result;
			}
		};
		try {
			$handled = $stack->next()->handle($envelope->with(new AckStamp($acknowledge)), $stack);
		} catch (HandlerFailedException $failure) {
			$handled = $failure->getEnvelope();
			$problems += $failure->getWrappedExceptions();
		}
		$batches = $handled->all(NoAutoAckStamp::class);
		if ($batches === []) {
			return $failure === null ? $handled->withoutAll(AckStamp::class) : throw $failure;
		}
		foreach ($batches as $batch) {
			$descriptor = $batch->getHandlerDescriptor();
			try {
				$descriptor->getBatchHandler()?->flush(true);
			} catch (Throwable $problem) {
				$problems[$descriptor->getName()] = $problem;
			}
		}
		// Until here, the result of a batch handler is the size of its batch.
		$stamps = [];
		foreach ($handled->all(HandledStamp::class) as $stamp) {
			if (!isset($problems[$stamp->getHandlerName()])) {
				$stamps[] = $results[$stamp->getHandlerName()] ?? $stamp;
			}
		}
		$handled = $handled->withoutAll(AckStamp::class)->withoutAll(NoAutoAckStamp::class)
			->withoutAll(HandledStamp::class)->with(...$stamps);
		return $problems === [] ? $handled : throw new HandlerFailedException($handled, $problems);
	}
}
