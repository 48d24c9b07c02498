<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Boot;

use Closure;
use Illuminate\Bus\Dispatcher as Bus;
use Illuminate\Contracts\Container\Container;
use Illuminate\Pipeline\Pipeline;
use Illuminate\Queue\Jobs\SyncJob;
use ReflectionProperty;

/**
 * Gives the bus a pipe for the jobs whose middleware Laravel skips. Other jobs do not get that pipe, which would make
 * an empty job a tenth more expensive.
 *
 * @internal
 */
final class BusPipeline extends Pipeline
{
	private function __construct(Container $container, private readonly Closure $pipe)
	{
		parent::__construct($container);
	}

	/**
	 * The pipe goes first, so that a lock surrounds another pipe's transaction. The bus has no method for that.
	 *
	 * @param Closure(object, Closure): mixed $pipe
	 */
	public static function install(Bus $bus, Container $container, Closure $pipe): void
	{
		$pipeline = new ReflectionProperty(Bus::class, 'pipeline');
		if ($bus::class === Bus::class && $pipeline->getValue($bus)::class === Pipeline::class) {
			$pipeline->setValue($bus, new self($container, $pipe));
			return;
		}
		// A subclass may run its pipes in its own way.
		$first = static fn (mixed $job, Closure $next): mixed =>
			self::isSkipped($job) ? $pipe($job, $next) : $next($job);
		$bus->pipeThrough([$first, ...(new ReflectionProperty(Bus::class, 'pipes'))->getValue($bus)]);
	}

	/** @param mixed $pipes the bus calls this after send() */
	public function through($pipes): static
	{
		$this->pipes = is_array($pipes) ? $pipes : func_get_args();
		if (self::isSkipped($this->passable)) {
			array_unshift($this->pipes, $this->pipe);
		}
		return $this;
	}

	/** Whether the job has middleware, and may not have come from a queue. The bus gives it an empty SyncJob then. */
	private static function isSkipped(mixed $job): bool
	{
		if (!is_object($job) || (!method_exists($job, 'middleware') && empty($job->middleware))) {
			return false;
		}
		$queued = $job->job ?? null;
		return $queued === null || ($queued instanceof SyncJob && $queued->getRawBody() === '[]');
	}
}
