<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use Doctrine\ORM\EntityManagerInterface;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Handler\Acknowledger;
use Symfony\Component\Messenger\Handler\BatchHandlerInterface;
use Symfony\Component\Messenger\Handler\BatchHandlerTrait;

/** Lets one worker have two waiting batches. */
#[AsMessageHandler]
final class OtherBatchHandler implements BatchHandlerInterface
{
	use BatchHandlerTrait;

	public function __construct(private readonly EntityManagerInterface $entities)
	{
	}

	public function __invoke(OtherBatchWork $message, ?Acknowledger $ack = null): mixed
	{
		return $this->handle($message, $ack);
	}

	private function process(array $jobs): void
	{
		foreach ($jobs as [$message, $ack]) {
			$ack->ack($message->work->run(0, $this->entities->getConnection(), $this->entities));
		}
	}
}
