<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus\Unlocked;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\MessageLock;
use stdClass;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\HandledStamp;

/** #[Locked] on a handler is harmless if it only repeats the attribute of each message that it handles. */
final class RedundantLockTest extends TestCase
{
	public function testTheHandlerRunsUnderTheLockOfItsMessage(): void
	{
		$bus = self::bus([
			MarkedClass::class => [['method' => '__invoke']],
			MarkedMethods::class =>
				[['method' => 'pay'], ['method' => 'refund', 'handles' => Refund::class], ['method' => 'plain']],
		]);
		$results = static fn (object $message): array => array_map(
			static fn (HandledStamp $stamp) => $stamp->getResult(),
			$bus->dispatch($message)->all(HandledStamp::class),
		);
		$this->assertSame(['payment', 'payment'], $results(new Payment()));
		$this->assertSame(['refund'], $results(new Refund()));
		$this->assertSame([null], $results(new stdClass()));
	}

	public function testAHandlerThatNamesAnotherLockIsRefused(): void
	{
		$this->expectExceptionMessage('MarkedClass has no effect');
		self::bus([MarkedClass::class => [['method' => 'any', 'handles' => Refund::class]]]);
	}

	public static function unlocked(): array
	{
		$plain = ['handles' => stdClass::class];
		return [
			'a union' => [MarkedClass::class, [['method' => 'either']]],
			'a second tag' => [MarkedClass::class, [['method' => '__invoke'], ['method' => 'any'] + $plain]],
			'every message' => [MarkedClass::class, [['method' => '__invoke'], ['method' => 'any', 'handles' => '*']]],
			'a second method' => [MarkedMethods::class, [['method' => 'pay'], ['method' => 'refund'] + $plain]],
			'a helper method' => [MarkedMethods::class, [['method' => 'plain']]],
		];
	}

	#[DataProvider('unlocked')]
	public function testOneMessageWithoutALockIsRefused(string $class, array $tags): void
	{
		$this->expectExceptionMessage("\"$class\" would run without a lock");
		self::bus([$class => $tags]);
	}

	private static function bus(array $tagsByHandler): MessageBusInterface
	{
		return Kernel::start(static function (ContainerBuilder $container) use ($tagsByHandler): void {
			foreach ($tagsByHandler as $class => $tags) {
				$container->register($class)->setTags(['messenger.message_handler' => $tags]);
			}
			$container->setAlias('bus', 'messenger.default_bus')->setPublic(true);
		})->get('bus');
	}
}

#[Locked('payment')]
final class Payment
{
}

#[Locked('refund')]
final class Refund
{
}

#[Locked('payment')]
final class MarkedClass
{
	public function __invoke(Payment $message, MessageLock $lock): string
	{
		return $lock->name;
	}

	public function any(object $message, MessageLock $lock): string
	{
		return $lock->name;
	}

	public function either(Payment|stdClass $message): void
	{
	}
}

final class MarkedMethods
{
	#[Locked('payment')]
	public function pay(Payment $message, MessageLock $lock): string
	{
		return $lock->name;
	}

	#[Locked('refund')]
	public function refund(object $message, MessageLock $lock): string
	{
		return $lock->name;
	}

	public function plain(stdClass $message): void
	{
	}
}
