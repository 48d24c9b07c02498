<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Illuminate\Broadcasting\BroadcastEvent;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\SendQueuedNotifications;
use RedisLock\Laravel\Queue\MockedJob;

/**
 * The code that runs under a lock, which is a job or the callback of run().
 *
 * @internal
 */
final class Work
{
	/** @param 'job'|'callback' $kind what a message calls it */
	private function __construct(
		public readonly string $kind,
		private readonly ?object $job,
		public readonly string $label = '',
		public readonly bool $isRoute = false,
	) {
	}

	public static function ofJob(object $job): self
	{
		return new self('job', $job);
	}

	public static function ofCallback(string $label, bool $isRoute): self
	{
		return new self('callback', null, $label, $isRoute);
	}

	/** The object that a RunningLock names as its holder. */
	public function holder(): object
	{
		return $this->job ?? $this;
	}

	/** Whether it is a job that has called release(), delete() or fail(). */
	public function isSettled(): bool
	{
		return (bool) MockedJob::filter($this->job->job ?? null)?->isDeletedOrReleased();
	}

	/**
	 * Returns the application's own class, even if Laravel has wrapped it in a job. The job's displayName() is no use
	 * here, because it may contain an ID, and every job would then make a new report.
	 */
	public function name(): string
	{
		$job = $this->job;
		return match (true) {
			$job === null => "the callback at $this->label",
			$job instanceof CallQueuedListener => $job->class,
			$job instanceof SendQueuedMailable => get_debug_type($job->mailable),
			$job instanceof SendQueuedNotifications => get_debug_type($job->notification),
			$job instanceof BroadcastEvent => get_debug_type($job->event),
			default => get_debug_type($job),
		};
	}
}
