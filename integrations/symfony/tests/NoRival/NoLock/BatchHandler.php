<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\NoLock;

use RedisLock\Symfony\Tests\NoRival\Steps;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Handler\Acknowledger;
use Symfony\Component\Messenger\Handler\BatchHandlerInterface;
use Symfony\Component\Messenger\Handler\BatchHandlerTrait;
use Throwable;

#[AsMessageHandler]
final class BatchHandler implements BatchHandlerInterface
{
	use BatchHandlerTrait;

	public function __construct(private readonly Steps $steps, private readonly Recorder $recorder)
	{
	}

	public function __invoke(Item $item, ?Acknowledger $ack = null): mixed
	{
		return $this->handle($item, $ack);
	}

	private function getBatchSize(): int
	{
		return 4;
	}

	/** Messenger 8 otherwise ends a batch whenever the clock reaches a new second, so two runs could differ. */
	private function getIdleTimeout(): ?int
	{
		return null;
	}

	/** @param list<array{Item, Acknowledger}> $jobs */
	private function process(array $jobs): void
	{
		$this->recorder->calls[] = 'batch of ' . count($jobs);
		foreach ($jobs as $index => [$item, $ack]) {
			try {
				$this->steps->perform($item->steps);
				$ack->ack(count($item->steps));
			} catch (Throwable $problem) {
				// An Acknowledger without an answer throws whenever the garbage collector happens to free it.
				foreach (array_slice($jobs, $index, $item->failsBatch ? null : 1) as [, $open]) {
					$open->nack($problem);
				}
				if ($item->failsBatch) {
					throw $problem;
				}
			}
		}
	}
}
