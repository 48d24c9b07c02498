<?php

declare(strict_types=1);

namespace Symfony\Component\Messenger\Bridge\Beanstalkd\Transport;

use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;

/** Stands in for the stamp of the Beanstalkd transport, which is not installed. */
final class BeanstalkdReceivedStamp implements NonSendableStampInterface
{
	public function __construct(private readonly string $job)
	{
	}

	public function getId(): string
	{
		return $this->job;
	}
}
