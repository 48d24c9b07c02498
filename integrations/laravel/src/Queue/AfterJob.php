<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Queue;

use Closure;
use Illuminate\Contracts\Queue\Job;

/**
 * Runs steps when the worker is done with a job: its chain and batch have advanced, and it is deleted or released.
 * A step that fails is reported, and cannot fail the job.
 *
 * @internal
 */
final class AfterJob
{
	/** @var array<int, array{Job, Closure}> */
	private static array $steps = [];

	public static function add(Job $job, Closure $step): void
	{
		// Code that runs jobs without Laravel's worker never calls run().
		$isPending = static fn (array $one): bool => $one[0] === $job || !$one[0]->isDeletedOrReleased();
		self::$steps = [...array_filter(self::$steps, $isPending), [$job, $step]];
	}

	public static function run(Job $job): void
	{
		foreach (self::$steps as $index => [$of, $step]) {
			if ($of === $job) {
				unset(self::$steps[$index]);
				rescue($step);
			}
		}
	}
}
