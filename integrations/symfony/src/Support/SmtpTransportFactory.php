<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Support;

use Symfony\Component\Mailer\Transport\Dsn;
use Symfony\Component\Mailer\Transport\TransportFactoryInterface;
use Symfony\Component\Mailer\Transport\TransportInterface;

/**
 * Tells Connections about the mailer's SMTP transports, which are not services.
 *
 * @internal
 */
final class SmtpTransportFactory implements TransportFactoryInterface
{
	public function __construct(
		private readonly TransportFactoryInterface $inner,
		private readonly Connections $connections,
	) {
	}

	public function create(Dsn $dsn): TransportInterface
	{
		$transport = $this->inner->create($dsn);
		$this->connections->add($transport);
		return $transport;
	}

	public function supports(Dsn $dsn): bool
	{
		return $this->inner->supports($dsn);
	}
}
