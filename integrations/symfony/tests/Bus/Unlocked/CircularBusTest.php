<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus\Unlocked;

use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use Psr\Log\NullLogger;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use stdClass;
use Symfony\Component\DependencyInjection\Argument\IteratorArgument;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Stamp\HandledStamp;

/** The gate that the bundle adds to a hand-built bus makes no circular reference. */
final class CircularBusTest extends TestCase
{
	#[TestWith(['handler', 0])]
	#[TestWith(['handler', '$middlewareHandlers'])]
	#[TestWith(['logger', 0])]
	public function testAServiceDependsOnTheBus(string $service, int|string $argument): void
	{
		$bus = Kernel::start(static function (ContainerBuilder $container) use ($service, $argument): void {
			$container->register('handler', BusUser::class);
			$container->register($service, BusUser::class)->addArgument(new Reference('bus'));
			$container->register('handlers', HandlersLocator::class)->addArgument(['*' => [new Reference('handler')]]);
			$container->register('handle', HandleMessageMiddleware::class)->addArgument(new Reference('handlers'));
			$middleware = [new Reference('handle')];
			$container->register('bus', MessageBus::class)->addTag('messenger.bus')->setPublic(true)
				->setArgument($argument, $service === 'handler' ? new IteratorArgument($middleware) : $middleware);
		})->get('bus');

		foreach (['none' => [], 'circle' => [new LockStamp('circle')]] as $lock => $stamps) {
			$this->assertSame($lock, $bus->dispatch(new stdClass(), $stamps)->last(HandledStamp::class)->getResult());
		}
	}
}

/** Serves as a handler or as a logger. */
final class BusUser extends NullLogger
{
	public function __construct(public ?MessageBusInterface $bus = null)
	{
	}

	public function __invoke(object $message, ?MessageLock $lock = null): string
	{
		return $lock->name ?? 'none';
	}
}
