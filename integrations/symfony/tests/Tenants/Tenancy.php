<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Tenants;

use Closure;
use LogicException;
use RedisLock\Client;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;

/** The current tenant of one process, which has its own Redis. It is also the listener, middleware and handler. */
final class Tenancy implements MiddlewareInterface
{
	/** @var array<string, Redis> by tenant. The factory throws for any other */
	public static array $servers = [];

	public string $tenant = 'central';

	public ?Closure $handler = null;

	public function client(): Client
	{
		return (self::$servers[$this->tenant] ?? throw new LogicException('no tenant'))->client(timeout: 5.0);
	}

	public function as(string $tenant, Closure $work): mixed
	{
		$previous = $this->tenant;
		$this->tenant = $tenant;
		try {
			return $work();
		} finally {
			$this->tenant = $previous;
		}
	}

	public function enter(WorkerMessageReceivedEvent $event): void
	{
		$this->tenant = $event->getEnvelope()->getMessage()->tenant;
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		return $this->as($envelope->getMessage()->tenant, static fn () => $stack->next()->handle($envelope, $stack));
	}

	public function __invoke(Task $task): void
	{
		($this->handler)($task->tenant);
	}
}
