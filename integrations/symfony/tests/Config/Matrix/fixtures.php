<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config\Matrix;

use Closure;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\LockedMessage;
use RedisLock\Symfony\Messenger\LockStamp;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Lock\LockInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Handler\Acknowledger;
use Symfony\Component\Messenger\Handler\BatchHandlerInterface;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Throwable;

class Job
{
	/** What the handler does. It gets the MessageLock. */
	public ?Closure $work = null;

	/** What the middleware Tenancy adds. */
	public ?LockStamp $lateStamp = null;
}

#[Locked('a', 70.0, keepForRetry: true, renewFor: 7200.0, minHold: 50.0, dropIfHeld: true, fenceWrites: true)]
class Guarded extends Job
{
}

#[Locked('b')]
final class Overriding extends Guarded
{
}

#[Locked('b', 5.0, keepForRetry: false, renewFor: 0.0, minHold: 0.0, dropIfHeld: false, fenceWrites: false)]
final class OptingOut extends Guarded
{
}

#[Locked('a')]
final class Simple extends Job
{
}

#[Locked('a')]
final class NamedTwice extends Job implements LockedMessage
{
	public function lockName(): string
	{
		return 'b';
	}
}

#[Locked('account')]
interface OfAccount
{
}

#[Locked('stock')]
interface OfStock
{
}

final class Order extends Job implements OfAccount, OfStock
{
}

#[namespace\Locked('a')]
final class Unimported extends Job
{
}

#[namespace\Locked('a')]
class UnimportedParent extends Job
{
}

#[namespace\Locked('a')]
trait UnimportedTrait
{
}

#[namespace\Locked('a')]
interface UnimportedInterface
{
}

final class WithParent extends UnimportedParent
{
}

final class WithTrait extends Job
{
	use UnimportedTrait;
}

final class WithInterface extends Job implements UnimportedInterface
{
}

/** It takes the lock of its interface instead. */
#[namespace\Locked('b')]
final class UnimportedChild extends Job implements OfAccount
{
}

/** Another application handles it. */
#[Locked('a')]
final class Outgoing
{
}

/** Another application handles it too. It cannot be autowired, so it is no service. */
#[Locked('order:{id}')]
final class Shipment
{
	public function __construct(public readonly int $id)
	{
	}
}

final class Reminder
{
	public function __construct(public readonly Shipment $shipment)
	{
	}
}

final class TracedLock implements LockInterface
{
	public function __construct(private readonly LockInterface $lock)
	{
	}

	public function acquire(bool $blocking = false): bool
	{
		return $this->lock->acquire($blocking);
	}

	public function refresh(?float $ttl = null): void
	{
		$this->lock->refresh($ttl);
	}

	public function isAcquired(): bool
	{
		return $this->lock->isAcquired();
	}

	public function release(): void
	{
		$this->lock->release();
	}

	public function isExpired(): bool
	{
		return $this->lock->isExpired();
	}

	public function getRemainingLifetime(): ?float
	{
		return $this->lock->getRemainingLifetime();
	}
}

final class Handler
{
	public function __invoke(Job $job, mixed $lock = null): void
	{
		$job->work?->__invoke($lock);
	}
}

final class BatchHandler implements BatchHandlerInterface
{
	public function __invoke(Job $job, ?Acknowledger $ack = null, mixed $lock = null): int
	{
		try {
			$job->work?->__invoke($lock);
			$ack->ack();
		} catch (Throwable $problem) {
			$ack->nack($problem);
		}
		return 0;
	}

	public function flush(bool $force): void
	{
	}
}

#[Locked('a', fenceWrites: true)]
final class DemandingHandler
{
	public function __invoke(Simple $job): void
	{
	}
}

#[Locked('a')]
final class RepeatingHandler
{
	public function __invoke(Simple $job): void
	{
	}
}

#[Locked('a')]
final class Service
{
	public function __invoke(): void
	{
	}
}

#[Locked('a')]
final class LockedCommand extends Command
{
}

final class Controller
{
	#[Locked('a')]
	public function show(): void
	{
	}
}

final class UnimportedController
{
	#[namespace\Locked('a')]
	public function show(): void
	{
	}
}

#[namespace\Locked('a')]
final class UnimportedCommand extends Command
{
}

final class Tenancy implements MiddlewareInterface
{
	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		return $stack->next()->handle($envelope->with(...array_filter([$envelope->getMessage()->lateStamp])), $stack);
	}
}
