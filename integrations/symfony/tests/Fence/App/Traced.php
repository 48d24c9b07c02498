<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Transport\Sender\SenderInterface;

/** Decorates a transport, as a tracer does. */
final class Traced implements SenderInterface
{
	public function __construct(private readonly SenderInterface $inner)
	{
	}

	public function send(Envelope $envelope): Envelope
	{
		return $this->inner->send($envelope);
	}
}
