<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Console;

use Illuminate\Console\Command;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Contracts\Queue\Queue;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Queue\QueueManager;
use Illuminate\Queue\RedisQueue;
use RedisLock\Laravel\Config\Settings;

/**
 * Gives queue:clear and horizon:clear a ClearingQueue. They keep their own options, question and output.
 *
 * @internal
 */
final class ClearingQueueManager extends QueueManager
{
	/** Calls the command's handle() in a copy of the container, so that no other code gets this manager. */
	public static function run(Command $command, Application $app): mixed
	{
		// @phpstan-ignore method.notFound (each command declares its own)
		$handle = $command->handle(...);
		if (Settings::stores('redislock') === []) {
			return $app->call($handle);
		}
		// A deferred provider must register in the real container.
		$app->make('queue');
		$copy = clone $app;
		$copy->instance('queue', new self($app));
		$command->setLaravel($copy);
		try {
			return $copy->call($handle);
		} finally {
			$command->setLaravel($app);
		}
	}

	/** @param string|null $name */
	public function connection($name = null): Queue
	{
		$queue = $this->app->make('queue')->connection($name);
		$isReadable = $queue instanceof RedisQueue || $queue instanceof DatabaseQueue;
		return $isReadable ? new ClearingQueue($queue) : $queue;
	}
}
