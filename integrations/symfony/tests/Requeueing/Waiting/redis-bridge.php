<?php

declare(strict_types=1);

namespace Symfony\Component\Messenger\Bridge\Redis\Transport;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Transport\Sender\SenderInterface;

/** Stands in for the Redis transport, which is not installed. It has the private properties that the bundle reads. */
final class RedisTransport implements SenderInterface
{
	/** @var list<Envelope> */
	public array $sent = [];

	public function __construct(private Connection $connection)
	{
	}

	public function send(Envelope $envelope): Envelope
	{
		return $this->sent[] = $envelope;
	}
}

final class Connection
{
	public function __construct(
		private object $redis,
		private string $stream,
		private bool $deleteAfterAck,
		private bool $deleteAfterReject,
	) {
	}
}
