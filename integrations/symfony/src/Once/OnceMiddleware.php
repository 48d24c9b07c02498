<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use RedisLock\Symfony\Writes\OnceCall;
use RedisLock\Symfony\Writes\Refusal;
use Symfony\Component\Messenger\Bridge\Doctrine\Transport\DoctrineTransport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\SendMessageToTransportsEvent;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;
use Symfony\Component\Messenger\Transport\Sync\SyncTransport;

/**
 * Decorates dispatch_after_current_bus, and refuses a message that would wait there beyond the commit of once(). A
 * failure or a kill would then lose it, because the retry skips the callback that has dispatched it.
 *
 * @internal
 */
final class OnceMiddleware implements MiddlewareInterface
{
	/**
	 * The calls around the outermost dispatch, which sends its deferred messages before those calls commit. Like the
	 * queue of Symfony's middleware, this is shared by all fibers.
	 *
	 * @var array<int, OnceCall>|null
	 */
	private ?array $around = null;

	public function __construct(private readonly MiddlewareInterface $inner)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		if ($this->around !== null) {
			$this->refuseDeferral($envelope, $this->around);
			return $this->inner->handle($envelope, $stack);
		}
		$this->around = OnceCall::current();
		try {
			return $this->inner->handle($envelope, $stack);
		} catch (HandlerFailedException $failure) {
			throw $envelope->last(ConsumedByWorkerStamp::class) === null ? $failure : self::exposeRefusals($failure);
		} finally {
			$this->around = null;
		}
	}

	public function isHandling(): bool
	{
		return $this->around !== null;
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

	/** Messenger would retry a refusal that is wrapped, as that of a synchronous message inside the handler is. */
	private static function exposeRefusals(HandlerFailedException $failure): HandlerFailedException
	{
		$problems = $failure->getWrappedExceptions();
		$exposed = array_map(Refusal::expose(...), $problems);
		return $exposed === $problems ? $failure : new HandlerFailedException($failure->getEnvelope(), $exposed);
	}

	/** @param array<int, OnceCall> $around */
	private function refuseDeferral(Envelope $envelope, array $around): void
	{
		if ($envelope->last(DispatchAfterCurrentBusStamp::class) === null) {
			return;
		}
		$call = array_reverse(array_diff_key(OnceCall::current(), $around))[0] ?? null;
		$call?->refuse($envelope->getMessage()::class . ' has a DispatchAfterCurrentBusStamp inside once(), so a '
			. 'failure after the commit would lose it. Dispatch it after once(), whether that returns true or false. '
			. "Alternatively, leave out the stamp, and route the message to doctrine://$call->connection");
	}
}
