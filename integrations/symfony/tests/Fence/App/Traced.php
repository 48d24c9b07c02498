<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use Closure;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Transport\Sender\SenderInterface;

/** Decorates a transport, as a tracer does. */
final class Traced implements SenderInterface
{
	/** @var (Closure(): mixed)|null what it does before it sends */
	public ?Closure $before = null;

	public function __construct(private readonly SenderInterface $inner)
	{
	}

	public function send(Envelope $envelope): Envelope
	{
		$this->before?->__invoke();
		return $this->inner->send($envelope);
	}
}
