<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Console;

use Closure;
use Exception;
use RedisLock\Common\Console\SnoozedSummary;
use RedisLock\Symfony\Requeueing\DoctrineQueue;
use RedisLock\Symfony\Requeueing\SnoozingSerializer;

/**
 * Counts the snoozed messages of all doctrine:// transports.
 *
 * @internal
 */
final class SnoozedCount
{
	/** @param array<string, Closure(): ?DoctrineQueue> $queues by transport */
	public function __construct(private readonly array $queues)
	{
	}

	public function summary(): SnoozedSummary
	{
		$tags = [];
		$problems = [];
		foreach ($this->queues as $transport => $queue) {
			try {
				$tags += $queue()?->snoozedTags() ?? [];
			} catch (Exception $problem) {
				$problems[$transport] = $problem->getMessage();
			}
		}
		$subject = 'Parked messages on doctrine:// transports';
		return new SnoozedSummary($subject, array_count_values($tags), SnoozingSerializer::tag(...), $problems);
	}
}
