<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use RedisLock\Symfony\Support\ClosureMiddleware;
use RedisLock\Symfony\Writes\OnceCall;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\MessageSentToTransportsEvent;
use Symfony\Component\Messenger\Event\SendMessageToTransportsEvent;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\SentStamp;
use WeakMap;

/**
 * Decorates deduplicate_middleware. A rollback of once() removes a message from doctrine://, but not the lock of its
 * DeduplicateStamp, so Symfony would drop the retry's message as a duplicate.
 *
 * A rollback therefore releases that lock, unless the message was seen to go elsewhere: Messenger has reported it as
 * sent, and the sending has left nothing in a transaction. So an unknown way of sending repeats a message instead of
 * losing it.
 *
 * @internal
 */
final class Deduplication implements MiddlewareInterface
{
	/** Messenger 8.2 takes a new lock for a received message that has this stamp. */
	private const REDISPATCH = 'Symfony\Component\Messenger\Stamp\RedispatchStamp';

	/** @var WeakMap<OnceCall, array<string, Mark>> by the name of the deduplication lock */
	private WeakMap $marks;

	/** @var array<int, FollowUp> those that Messenger has not reported as sent, by the object id of their key */
	private array $unsent = [];

	/** @param LockFactory $locks that of the decorated middleware */
	public function __construct(private readonly MiddlewareInterface $inner, private readonly LockFactory $locks)
	{
		$this->marks = new WeakMap();
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$stamp = $envelope->last(DeduplicateStamp::class);
		// Most requests need not load that class.
		$call = $stamp !== null && class_exists(OnceCall::class, autoload: false) ? OnceCall::innermost() : null;
		$takesLock = $envelope->last(ReceivedStamp::class) === null || isset($envelope->all()[self::REDISPATCH]);
		if ($stamp === null || $call === null || !$takesLock) {
			return $this->inner->handle($envelope, $stack);
		}
		$name = (string) $stamp->getKey();
		$this->marks[$call] ??= [];
		$mark = $this->marks[$call][$name] ??= new Mark($this->locks, $call, $name);
		$isDropped = true;
		$rest = function (Envelope $locked) use ($call, $stamp, $mark, $stack, &$isDropped): Envelope {
			$isDropped = false;
			// Messenger may have replaced the stamp. Only the new key has the lock's owner token.
			$key = ($locked->last(DeduplicateStamp::class) ?? $stamp)->getKey();
			return $this->follow(new FollowUp($call, $key, $this->locks, $mark), $locked, $stack);
		};
		if (!$mark->set($stamp->getTtl())) {
			// The lock may be that of a dead attempt. A new one could outlive the mark, so the message gets none.
			return $mark->isQueued ? $envelope : $rest($envelope);
		}
		// An acquire that throws may have taken the lock, so the mark then stays.
		$result = $this->inner->handle($envelope, ClosureMiddleware::stack($rest));
		if ($isDropped) {
			$mark->remove();
		}
		return $result;
	}

	public function onSend(SendMessageToTransportsEvent $event): void
	{
		$this->find($event->getEnvelope())?->beforeSend();
	}

	public function onSent(MessageSentToTransportsEvent $event): void
	{
		$this->afterSend($event->getEnvelope());
	}

	private function follow(FollowUp $followUp, Envelope $envelope, StackInterface $stack): Envelope
	{
		$this->unsent[spl_object_id($followUp->key)] = $followUp;
		$listener = function (bool $isCommitted) use ($followUp): void {
			unset($this->unsent[spl_object_id($followUp->key)]);
			$followUp->afterTransaction($isCommitted);
		};
		$followUp->call->afterTransaction('follow-up ' . spl_object_id($followUp), $listener);
		$result = $stack->next()->handle($envelope, $stack);
		// Messenger 7.3 lacks that event, but it has no batches either.
		if (!class_exists(MessageSentToTransportsEvent::class) && $result->last(SentStamp::class) !== null) {
			$this->afterSend($result);
		}
		return $result;
	}

	private function afterSend(Envelope $envelope): void
	{
		$followUp = $this->find($envelope);
		if ($followUp !== null) {
			unset($this->unsent[spl_object_id($followUp->key)]);
			$followUp->afterSend(isHandled: $envelope->last(ReceivedStamp::class) !== null);
		}
	}

	private function find(Envelope $envelope): ?FollowUp
	{
		$key = $envelope->last(DeduplicateStamp::class)?->getKey();
		return $key === null ? null : $this->unsent[spl_object_id($key)] ?? null;
	}
}
