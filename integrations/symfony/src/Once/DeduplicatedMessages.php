<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use Closure;
use RedisLock\Symfony\Support\ClosureMiddleware;
use RedisLock\Symfony\Writes\OnceCall;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\MessageSentToTransportsEvent;
use Symfony\Component\Messenger\Event\SendMessageToTransportsEvent;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\SentStamp;
use WeakMap;

/**
 * Releases the deduplication lock of a message that a rollback of once() has removed from doctrine://. If the lock of
 * its DeduplicateStamp stayed, Symfony would drop the retry's message as a duplicate.
 *
 * The lock is only kept if the message is known to survive the rollback: Messenger has reported it as sent, and the
 * send has left nothing in a transaction. An unknown kind of transport therefore repeats a message instead of losing
 * it.
 *
 * LazyDeduplication reports each lock that a known middleware takes. For any other middleware, the Mark is set in
 * dispatch_after_current_bus, and the lock is found in Messenger's event before the send. This assumes the lock factory
 * of Symfony's own service.
 *
 * A send has left something in a transaction if an entity was persisted between Messenger's two events, or if a
 * connection that is still in a transaction has written or may have called a function. A batch that mixes a broker with
 * doctrine:// is therefore repeated. Messenger 7.3 has no event after the send, so we use the end of the dispatch
 * instead. We cannot see a transport that writes through the native PDO object, by changing a managed entity, or after
 * its send() has returned.
 *
 * @internal
 */
final class DeduplicatedMessages
{
	/** Messenger 8.2 takes a new lock for a received message that has this stamp. */
	private const REDISPATCH = 'Symfony\Component\Messenger\Stamp\RedispatchStamp';

	/** @var WeakMap<OnceCall, array<string, Mark>> by the name of the deduplication lock */
	private WeakMap $marks;

	/** @var array<int, DeduplicatedMessage> messages not yet reported as sent, by the object ID of their key */
	private array $unsent = [];

	/** @param LockFactory|null $locks the factory of Symfony's own middleware, also assumed for an unknown one */
	public function __construct(private readonly ?LockFactory $locks)
	{
		$this->marks = new WeakMap();
	}

	/**
	 * Sets the message's Mark before the bus runs, because we cannot find every deduplicating middleware in the
	 * container. onSend() then finds the lock that an unknown middleware has taken.
	 *
	 * @param Closure(Envelope): Envelope $dispatch
	 */
	public function dispatch(Envelope $envelope, Closure $dispatch): Envelope
	{
		$call = self::callOf($envelope);
		if ($call === null || $this->locks === null) {
			return $dispatch($envelope);
		}
		[$envelope, $mark] = $this->mark($call, $envelope, $this->locks);
		try {
			return $this->afterDispatch($dispatch($envelope));
		} finally {
			$mark->remove();
		}
	}

	/** @param LockFactory $locks the middleware's lock factory */
	public function deduplicate(
		MiddlewareInterface $middleware,
		LockFactory $locks,
		Envelope $envelope,
		StackInterface $stack,
	): Envelope {
		$call = self::callOf($envelope);
		if ($call === null) {
			return $middleware->handle($envelope, $stack);
		}
		[$envelope, $mark] = $this->mark($call, $envelope, $locks);
		$isDropped = true;
		$rest = function (Envelope $locked) use ($call, $locks, $envelope, $mark, $stack, &$isDropped): Envelope {
			$isDropped = false;
			// Read the stamp again, because Messenger may have replaced it, and only the new key has the lock's owner
			// token.
			$key = ($locked->last(DeduplicateStamp::class) ?? self::stamp($envelope))->getKey();
			$this->follow($call, $key, $locks, $mark);
			return $this->afterDispatch($stack->next()->handle($locked, $stack));
		};
		// Leave the mark in place if the middleware throws, because a failed acquire may still have taken the lock.
		$result = $middleware->handle($envelope, ClosureMiddleware::stack($rest));
		if ($isDropped) {
			$mark->remove();
		}
		return $result;
	}

	public function onSend(SendMessageToTransportsEvent $event): void
	{
		$envelope = $event->getEnvelope();
		$call = self::callOf($envelope);
		if ($call !== null && $this->locks !== null && $this->find($envelope) === null) {
			// Start tracking the message here, because it has passed no middleware that LazyDeduplication wraps.
			[, $mark] = $this->mark($call, $envelope, $this->locks);
			$this->follow($call, self::stamp($envelope)->getKey(), $this->locks, $mark);
		}
		$this->find($envelope)?->beforeSend();
	}

	public function onSent(MessageSentToTransportsEvent $event): void
	{
		$this->afterSend($event->getEnvelope());
	}

	/** Returns null unless the message takes a deduplication lock inside a once() callback. */
	private static function callOf(Envelope $envelope): ?OnceCall
	{
		$takesLock = $envelope->last(DeduplicateStamp::class) !== null
			&& ($envelope->last(ReceivedStamp::class) === null || isset($envelope->all()[self::REDISPATCH]));
		// Check without autoloading, so that requests that never call once() do not load OnceCall.
		return $takesLock && class_exists(OnceCall::class, autoload: false) ? OnceCall::innermost() : null;
	}

	private static function stamp(Envelope $envelope): DeduplicateStamp
	{
		$stamp = $envelope->last(DeduplicateStamp::class);
		assert($stamp !== null);
		return $stamp;
	}

	/**
	 * Adds a user to the message's mark. The caller or its DeduplicatedMessage removes that user. A dispatch can come
	 * here from dispatch(), and then from deduplicate() or onSend(), so the mark stays until the last of them is done.
	 *
	 * @return array{Envelope, Mark} the envelope has a new key if a killed attempt may still hold the original lock
	 */
	private function mark(OnceCall $call, Envelope $envelope, LockFactory $locks): array
	{
		$stamp = self::stamp($envelope);
		$name = (string) $stamp->getKey();
		$this->marks[$call] ??= [];
		$mark = $this->marks[$call][$name] ??= new Mark($call, $name);
		$mark->set($locks, DeduplicationTtl::of($stamp, $envelope->last(DelayStamp::class)));
		if ($mark->substitute === null) {
			return [$envelope, $mark];
		}
		$stamp = new DeduplicateStamp($mark->substitute, $stamp->getTtl(), $stamp->onlyDeduplicateInQueue());
		// The new key is random, so its mark is free and this recursion ends.
		return $this->mark($call, $envelope->withoutAll(DeduplicateStamp::class)->with($stamp), $locks);
	}

	private function follow(OnceCall $call, Key $key, LockFactory $locks, Mark $mark): void
	{
		$message = new DeduplicatedMessage($call, $key, $locks, $mark);
		$this->unsent[spl_object_id($key)] = $message;
		$listener = function (bool $isCommitted) use ($message, $key): void {
			unset($this->unsent[spl_object_id($key)]);
			$message->afterTransaction($isCommitted);
		};
		$call->afterTransaction('follow-up ' . spl_object_id($message), $listener);
		$mark->extend($key->getRemainingLifetime());
	}

	/**
	 * Treats a SentStamp on the result as the report of the send on Messenger 7.3, which has no
	 * MessageSentToTransportsEvent. That version has no batches either, so the message has really been sent.
	 */
	private function afterDispatch(Envelope $result): Envelope
	{
		if (!class_exists(MessageSentToTransportsEvent::class) && $result->last(SentStamp::class) !== null) {
			$this->afterSend($result);
		}
		return $result;
	}

	private function afterSend(Envelope $envelope): void
	{
		$message = $this->find($envelope);
		if ($message !== null) {
			unset($this->unsent[spl_object_id($message->key)]);
			$message->afterSend();
		}
	}

	private function find(Envelope $envelope): ?DeduplicatedMessage
	{
		$key = $envelope->last(DeduplicateStamp::class)?->getKey();
		return $key === null ? null : $this->unsent[spl_object_id($key)] ?? null;
	}
}
