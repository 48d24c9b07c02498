<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use Exception;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Handler\Acknowledger;
use Symfony\Component\Messenger\Handler\BatchHandlerInterface;
use Symfony\Component\Messenger\Handler\BatchHandlerTrait;

/** Processes two messages at a time, as Symfony's manual shows it. */
#[AsMessageHandler]
final class BatchHandler implements BatchHandlerInterface
{
	use BatchHandlerTrait;

	public int $size = 2;

	/** Runs once, after the acknowledgements. */
	public ?Closure $atEnd = null;

	public function __construct(private readonly EntityManagerInterface $entities)
	{
	}

	public function __invoke(BatchWork $message, ?Acknowledger $ack = null): mixed
	{
		return $this->handle($message, $ack);
	}

	/** @param list<array{BatchWork, Acknowledger}> $jobs */
	private function process(array $jobs): void
	{
		foreach ($jobs as [$message, $ack]) {
			try {
				$ack->ack($message->work->run(0, $this->entities->getConnection(), $this->entities));
			} catch (Exception $problem) {
				$ack->nack($problem);
			}
		}
		[$atEnd, $this->atEnd] = [$this->atEnd, null];
		$atEnd?->__invoke();
	}

	private function getBatchSize(): int
	{
		return $this->size;
	}
}
