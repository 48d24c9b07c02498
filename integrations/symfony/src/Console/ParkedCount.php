<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Console;

use Closure;
use Exception;
use RedisLock\Common\Console\ParkedSummary;
use RedisLock\Symfony\Requeueing\DoctrineQueue;
use RedisLock\Symfony\Requeueing\ParkingSerializer;

/**
 * Counts the parked messages of all doctrine:// transports.
 *
 * @internal
 */
final class ParkedCount
{
	/** @param array<string, Closure(): ?DoctrineQueue> $queues by transport */
	public function __construct(private readonly array $queues)
	{
	}

	public function summary(): ParkedSummary
	{
		$tags = [];
		$problems = [];
		foreach ($this->queues as $transport => $queue) {
			try {
				$tags += $queue()?->parkedTags() ?? [];
			} catch (Exception $problem) {
				$problems[$transport] = $problem->getMessage();
			}
		}
		$subject = 'Parked messages on doctrine:// transports';
		return new ParkedSummary($subject, array_count_values($tags), ParkingSerializer::tag(...), $problems);
	}
}
