<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\SendMessageMiddleware;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Middleware\StackMiddleware;

/**
 * The rest of a bus, with a gate before each step that follows send_message. The stack only advances to such a step
 * once the message has passed the gate.
 *
 * Messenger's own stack advances with each call of next(). So a middleware that retries without cloning that stack
 * would resume behind a LockGate that has refused the message.
 *
 * @internal
 */
final class GatedStack implements StackInterface, MiddlewareInterface
{
	private ?MiddlewareInterface $behindGate = null;

	/**
	 * The envelope that has not passed the gate yet. It is kept because a retry skips the middleware that has already
	 * run, which may have named the lock.
	 */
	private ?Envelope $atGate = null;

	private bool $isUnsent = false;
	private bool $isOpen = false;

	/** @param bool $mayLackGate the bus may be built by hand, without a LockGate */
	public function __construct(
		private readonly Gatekeeper $locks,
		private StackInterface $stack,
		private readonly bool $mayLackGate,
	) {
	}

	public function next(): MiddlewareInterface
	{
		$next = $this->behindGate ?? $this->stack->next();
		if (!$this->isOpen && $this->needsGate($next)) {
			$this->behindGate = $next;
			return $this;
		}
		$this->isUnsent = $this->isUnsent || $this->isOpen
			|| ($this->mayLackGate && $next instanceof SendMessageMiddleware);
		$this->behindGate = null;
		$this->atGate = null;
		$this->isOpen = false;
		return $next;
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$this->isOpen = true;
		try {
			return $this->locks->handleUnsent($this->atGate ??= $envelope, $stack);
		} finally {
			$this->isOpen = false;
		}
	}

	public function __clone()
	{
		$this->stack = clone $this->stack;
	}

	private function needsGate(MiddlewareInterface $next): bool
	{
		if ($next instanceof StackMiddleware) {
			return false;
		}
		// Gate the last step too if the bus may lack a LockGate. A bus may wrap or replace both SendMessageMiddleware
		// and HandleMessageMiddleware, but its last step still calls the handlers.
		return $this->isUnsent || $next instanceof LockGate || $next instanceof HandleMessageMiddleware
			|| ($this->mayLackGate && !$next instanceof SendMessageMiddleware && $this->isAtEnd());
	}

	private function isAtEnd(): bool
	{
		return $this->stack instanceof StackMiddleware && (clone $this->stack)->next() instanceof StackMiddleware;
	}
}
