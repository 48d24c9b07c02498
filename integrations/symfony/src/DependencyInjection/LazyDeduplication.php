<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use Closure;
use RedisLock\Symfony\Once\DeduplicatedMessages;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\MessageSentToTransportsEvent;
use Symfony\Component\Messenger\Event\SendMessageToTransportsEvent;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;

/**
 * Takes the place of deduplicate_middleware on a bus, so that DeduplicatedMessages sees each message that takes a
 * deduplication lock. For a message without a DeduplicateStamp, it creates neither Symfony's middleware nor
 * DeduplicatedMessages, because most requests never need them.
 *
 * @internal
 */
final class LazyDeduplication implements MiddlewareInterface
{
	/**
	 * @param Closure(): MiddlewareInterface $inner
	 * @param Closure(): LockFactory $locks the lock factory of the inner middleware
	 * @param Closure(): DeduplicatedMessages $messages
	 * @param bool $isSymfonys false: the application has replaced or decorated the middleware, which may add the stamp
	 */
	public function __construct(
		private readonly Closure $inner,
		private readonly Closure $locks,
		private readonly Closure $messages,
		private readonly bool $isSymfonys,
	) {
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		if (isset($envelope->all()[DeduplicateStamp::class])) {
			return ($this->messages)()->deduplicate(($this->inner)(), ($this->locks)(), $envelope, $stack);
		}
		return ($this->isSymfonys ? $stack->next() : ($this->inner)())->handle($envelope, $stack);
	}

	public function onSend(SendMessageToTransportsEvent $event): void
	{
		if (isset($event->getEnvelope()->all()[DeduplicateStamp::class])) {
			($this->messages)()->onSend($event);
		}
	}

	public function onSent(MessageSentToTransportsEvent $event): void
	{
		if (isset($event->getEnvelope()->all()[DeduplicateStamp::class])) {
			($this->messages)()->onSent($event);
		}
	}
}
