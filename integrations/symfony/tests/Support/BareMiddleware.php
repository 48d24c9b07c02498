<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Support;

use Psr\Container\ContainerInterface;
use Psr\Log\LoggerInterface;
use RedisLock\LockProvider;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Handling\Admission;
use RedisLock\Symfony\Handling\Delivery;
use RedisLock\Symfony\Handling\Dispatches;
use RedisLock\Symfony\Handling\KeptLocks;
use RedisLock\Symfony\Handling\Locker;
use RedisLock\Symfony\Handling\Routing;
use RedisLock\Symfony\Messenger\LockMiddleware;
use RedisLock\Symfony\Requeueing\Backoff;
use RedisLock\Symfony\Requeueing\Redelivery;
use RedisLock\Symfony\Requeueing\Requeue;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Support\Connections;

/** Builds the middleware for a test that needs no kernel. It fences no writes, and interrupts no handler. */
final class BareMiddleware
{
	public static function create(
		LockProvider $client,
		Requirements $requirements,
		ContainerInterface $senders,
		?LoggerInterface $logger = null,
		Checkpoints $checkpoints = new Checkpoints(),
	): LockMiddleware {
		$getClient = static fn (): LockProvider => $client;
		$dispatches = new Dispatches($checkpoints, new Connections());
		$routing = new Routing();
		$delivery = static fn (): Delivery => new Delivery(
			new Locker($getClient, $checkpoints, new KeptLocks(), true, $logger),
			new Admission($getClient, new Requeue($senders, new Backoff(), null), new Redelivery($senders), $logger),
			$dispatches,
			$routing,
			$logger,
		);
		return new LockMiddleware($requirements, $checkpoints, $dispatches, $routing, $delivery);
	}
}
