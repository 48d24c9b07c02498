<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Boot;

use Closure;
use Illuminate\Bus\Dispatcher as Bus;
use Illuminate\Contracts\Container\Container;
use Illuminate\Pipeline\Pipeline;
use Illuminate\Queue\Jobs\SyncJob;
use ReflectionProperty;

use function is_array;
use function is_object;
use function method_exists;

/**
 * Applies a job's Fenced middleware in the bus when Laravel skips the job's middleware. This class replaces the bus's
 * pipeline, because an ordinary pipe would run for all jobs, and make an empty job a tenth more expensive.
 *
 * Such a job, as one under Bus::dispatchNow(), gets no lock in these cases:
 * - Its middleware() method throws there.
 * - The application has given it another job's queue entry with setJob().
 * - The application has replaced Laravel's bus with a subclass, and calls Bus::pipeThrough() after it has booted.
 *
 * @internal
 */
final class BusPipeline extends Pipeline
{
	private function __construct(Container $container, private readonly Closure $locksOf)
	{
		parent::__construct($container);
	}

	/**
	 * Installs this pipeline in the bus, which has no method for putting a pipe first. The locks must come first, so
	 * that they surround a transaction that another pipe starts.
	 *
	 * @param Closure(object): array<object> $locksOf
	 */
	public static function install(Bus $bus, Container $container, Closure $locksOf): void
	{
		$pipeline = new ReflectionProperty(Bus::class, 'pipeline');
		if ($bus::class === Bus::class && $pipeline->getValue($bus)::class === Pipeline::class) {
			$pipeline->setValue($bus, new self($container, $locksOf));
			return;
		}
		// Use an ordinary pipe for a subclass of the bus, because a subclass may run its pipes in its own way.
		$first = static fn (mixed $job, Closure $next): mixed =>
			(new self($container, $locksOf))->send($job)->through([])->then($next);
		$bus->pipeThrough([$first, ...(new ReflectionProperty(Bus::class, 'pipes'))->getValue($bus)]);
	}

	/** @param mixed $pipes the bus calls this after send() */
	public function through($pipes): static
	{
		$this->pipes = is_array($pipes) ? $pipes : func_get_args();
		$job = $this->passable;
		if (is_object($job) && (method_exists($job, 'middleware') || !empty($job->middleware))) {
			// The bus gives an empty SyncJob to a job that has not come from a queue.
			$queued = $job->job ?? null;
			if ($queued === null || ($queued instanceof SyncJob && $queued->getRawBody() === '[]')) {
				$pipes = $this->pipes;
				$this->pipes = [...($this->locksOf)($job), ...$pipes];
				// Set the job again, because its middleware() method may have sent another job through this pipeline.
				$this->passable = $job;
			}
		}
		return $this;
	}
}
