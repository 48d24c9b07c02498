<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use Closure;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;

/** A middleware of the application that runs a test's closure. */
final class Hook implements MiddlewareInterface
{
	/** @var (Closure(Envelope, Closure(Envelope): Envelope): Envelope)|null gets the rest of the bus */
	public ?Closure $around = null;

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$next = static function (Envelope $envelope) use ($stack): Envelope {
			$rest = clone $stack;
			return $rest->next()->handle($envelope, $rest);
		};
		return $this->around === null ? $next($envelope) : ($this->around)($envelope, $next);
	}
}
