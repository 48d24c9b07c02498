<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus\Unlocked;

use LogicException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\LockedMessage;
use RedisLock\Symfony\Messenger\MessageLock;
use stdClass;
use Symfony\Component\DependencyInjection\ChildDefinition;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Stamp\HandledStamp;

/** #[Locked] somewhere else than on the class of a message either counts or is refused. */
final class MisplacedLockTest extends TestCase
{
	public static function handlers(): array
	{
		return [
			[OnClass::class, '#[Locked] on ' . OnClass::class],
			[OnParent::class, '#[Locked] on ' . OnClass::class],
			[OnMethod::class, '#[Locked] on ' . OnMethod::class . '::charge()'],
			[NamesLock::class, 'LockedMessage'],
		];
	}

	#[DataProvider('handlers')]
	public function testAHandlerThatNamesALockIsRefused(string $class, string $place): void
	{
		$this->expectException(LogicException::class);
		$this->expectExceptionMessage("\"handler\" would run without a lock: $place has no effect");
		Kernel::start(static function (ContainerBuilder $container) use ($class): void {
			if ($class === OnParent::class) {
				$container->register('base', $class)->setAbstract(true);
				$container->setDefinition('handler', new ChildDefinition('base'))->addTag('messenger.message_handler');
			} else {
				$container->register('handler', $class)->setAutoconfigured(true);
			}
		});
	}

	public function testEachMessageGetsTheLockThatItNames(): void
	{
		$bus = Kernel::start(static function (ContainerBuilder $container): void {
			$container->register(ItsOwnHandler::class)->setAutoconfigured(true);
			$container->register(AccountHandler::class)->setAutoconfigured(true);
			$container->setAlias('bus', 'messenger.default_bus')->setPublic(true);
		})->get('bus');
		$this->assertSame(['itself', 'interface', 'trait', 'trait', 'class'], array_map(
			static fn (object $message) => $bus->dispatch($message)->last(HandledStamp::class)->getResult(),
			[new ItsOwnHandler(), new ByInterface(), new ByTrait(), new ByNestedTrait(), new ByClass()],
		));
	}
}

#[AsMessageHandler, Locked('handler')]
class OnClass
{
	public function __invoke(stdClass $message): void
	{
	}
}

final class OnParent extends OnClass
{
}

final class OnMethod
{
	#[AsMessageHandler, Locked('handler')]
	public function charge(stdClass $message): void
	{
	}
}

final class NamesLock implements LockedMessage
{
	#[AsMessageHandler]
	public function charge(stdClass $message): void
	{
	}

	public function lockName(): string
	{
		return 'handler';
	}
}

#[AsMessageHandler, Locked('itself')]
final class ItsOwnHandler
{
	public function __invoke(ItsOwnHandler $message, MessageLock $lock): string
	{
		return $lock->name;
	}
}

interface HasAccount
{
}

#[Locked('interface')]
interface AboutAccount extends HasAccount
{
}

#[Locked('trait')]
trait LocksAccount
{
}

final class ByInterface implements AboutAccount
{
}

final class ByTrait implements HasAccount
{
	use LocksAccount;
}

trait ChargesAccount
{
	use LocksAccount;
}

final class ByNestedTrait implements HasAccount
{
	use ChargesAccount;
}

#[Locked('class')]
final class ByClass implements AboutAccount
{
}

#[AsMessageHandler]
final class AccountHandler
{
	public function __invoke(HasAccount $message, ?MessageLock $lock = null): ?string
	{
		return $lock?->name;
	}
}
