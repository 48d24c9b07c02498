<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Queue;

use Closure;
use Illuminate\Contracts\Queue\Job;
use WeakMap;

/**
 * Runs steps when the worker is done with a job: its chain and batch have advanced, and it is deleted or released.
 * A step that fails is reported, and cannot fail the job.
 *
 * @internal
 */
final class AfterJob
{
	/** @var WeakMap<Job, list<Closure>>|null */
	private static ?WeakMap $steps = null;

	public static function add(Job $job, Closure $step): void
	{
		self::$steps ??= new WeakMap();
		self::$steps[$job] = [...self::$steps[$job] ?? [], $step];
	}

	public static function run(Job $job): void
	{
		$steps = self::$steps[$job] ?? [];
		unset(self::$steps[$job]);
		foreach ($steps as $step) {
			rescue($step);
		}
	}
}
