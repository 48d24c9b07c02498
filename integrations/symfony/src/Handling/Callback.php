<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\HandlerArgumentsStamp;

/**
 * The message of Fenced::run(). It handles itself, as the last middleware of a private bus.
 *
 * @internal
 */
final class Callback implements MiddlewareInterface
{
	public mixed $result = null;

	public function __construct(private readonly Closure $work, public readonly string $label)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$this->result = ($this->work)($envelope->last(HandlerArgumentsStamp::class)?->getAdditionalArguments()[0]);
		return $envelope;
	}
}
