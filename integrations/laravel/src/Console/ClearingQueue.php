<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Console;

use Illuminate\Contracts\Queue\ClearableQueue;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Queue\NullQueue;
use Illuminate\Queue\RedisQueue;
use RedisLock\Laravel\Cache\AnyStore;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Queue\QueuedJobs;
use RedisLock\Laravel\Unique\UniqueJobs;

/**
 * The queue as queue:clear and horizon:clear see it. It releases the locks of the waiting unique jobs that it deletes.
 * A running job releases its own.
 *
 * @internal
 */
final class ClearingQueue extends NullQueue implements ClearableQueue
{
	public function __construct(private readonly RedisQueue|DatabaseQueue $queue)
	{
	}

	/** @param string $queue */
	public function clear($queue): int
	{
		$removal = QueuedJobs::removeWaiting($this->queue, Settings::name($queue), UniqueJobs::FIELD);
		$stores = new AnyStore();
		foreach ($removal as $payload) {
			$lock = UniqueJobs::lockIn((array) json_decode($payload, true));
			if ($lock !== null) {
				$stores->release(...$lock);
			}
		}
		return $removal->getReturn() + $this->queue->clear($queue);
	}
}
