<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus\Unlocked;

use LogicException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\LockedMessage;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Messenger\RequeuedStamp;
use RedisLock\Symfony\Requirements\IgnoredOptions;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Tests\Support\Log;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\ContainerInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

/** A #[Locked] attribute that cannot mean what it says is refused: one with a PHP variable, or a second one. */
final class MistakenAttributeTest extends TestCase
{
	public static function variables(): array
	{
		return [
			[new #[Locked('wallet:$wallet')] class extends Payout {
			}, '$wallet'],
			[new #[Locked('wallet:{$wallet}')] class extends Payout {
			}, '$wallet'],
			[new #[Locked('wallet:${wallet}')] class extends Payout {
			}, '${wallet}'],
			[new #[Locked('wallet:$this->wallet')] class extends Payout {
			}, '$this->wallet'],
			[new #[Locked('wallet:$message->walletId')] class extends Payout {
			}, '$message->walletId'],
			[new #[Locked('$USD:{wallet}:$owner')] class extends Payout {
			}, '$owner'],
			[new #[Locked('wallet:$secret')] class extends Payout {
			}, '$secret'],
			[new #[Locked(['ledger', 'wallet:$wallet'])] class extends Payout {
			}, '$wallet'],
			[new ByParent(), '$wallet'],
		];
	}

	#[DataProvider('variables')]
	public function testAVariableInTheNameIsRefused(object $message, string $variable): void
	{
		$this->expectException(LogicException::class);
		$this->expectExceptionMessage("contains $variable, which PHP does not replace");
		(new Requirements(60.0, 0.0))->of(new Envelope($message));
	}

	public function testAnArrayMustListWholeNames(): void
	{
		$messages = [
			new #[Locked([])] class extends Payout {
			},
			new #[Locked(['wallet', '{wallet}'])] class extends Payout {
			},
			new #[Locked(['wallet:{wallet}', 60])] class extends Payout {
			},
			new #[Locked(['name' => 'wallet:{wallet}'])] class extends Payout {
			},
		];
		foreach ($messages as $message) {
			$this->assertCount(1, [...IgnoredOptions::ofAttributes($message::class)]);
		}
	}

	public function testCorrectAttributesStillWork(): void
	{
		$messages = [
			'rates:$USD:7' => new #[Locked('rates:$USD:{wallet}')] class extends Payout {
			},
			'$wallets:$5:$' => new #[Locked('$wallets:$5:$')] class extends Payout {
			},
			'owner:$wallet' => new #[Locked('owner:{owner}')] class extends Payout {
			},
			'replaces a variable' => new #[Locked('replaces a variable')] class extends WithVariable {
			},
			'replaces two' => new #[Locked('replaces two')] class extends WithTwo {
			},
			'by a method' => new class extends WithVariable implements LockedMessage {
				public function lockName(): string
				{
					return 'by a method';
				}
			},
		];
		foreach ($messages as $name => $message) {
			$this->assertSame($name, (new Requirements(60.0, 0.0))->of(new Envelope($message))->name);
		}
	}

	#[TestWith([WithVariable::class, 'in braces'])]
	#[TestWith([WithTwo::class, 'list their names in one attribute'])]
	public function testTheContainerDoesNotCompile(string $class, string $remedy): void
	{
		$this->expectException(LogicException::class);
		$this->expectExceptionMessage($remedy);
		self::start($class);
	}

	#[TestWith([WithVariable::class])]
	#[TestWith([WithTwo::class])]
	public function testAWorkerRequeuesAMessageThatTheContainerDoesNotKnow(string $class): void
	{
		$app = self::start(Payout::class);
		$result = $app->get('bus')->dispatch(new $class(), [new ReceivedStamp('queue'), new ConsumedByWorkerStamp()]);
		$this->assertNotNull($result->last(RequeuedStamp::class));
		$this->assertCount(1, $app->get('queue')->getSent());
	}

	public function testASenderThatMessengerWouldDeleteIsOnlyWarned(): void
	{
		$requirements = new Requirements(60.0, 0.0, logger: $log = new Log());
		$required = $requirements->of(new Envelope(new WithVariable()), mayRefuse: false);
		$this->assertSame('wallet:$wallet', $required->name);
		$this->assertSame(['warning'], array_column($log->lines, 'level'));

		$this->expectExceptionMessage('which PHP does not replace');
		$requirements->of(new Envelope(new WithVariable(), [new ReceivedStamp('queue')]));
	}

	private static function start(string $handled): ContainerInterface
	{
		return Kernel::start(static function (ContainerBuilder $container) use ($handled): void {
			$container->register(PayoutHandler::class)->addTag('messenger.message_handler', ['handles' => $handled]);
			$container->setAlias('bus', 'messenger.default_bus')->setPublic(true);
			$container->setAlias('queue', 'messenger.transport.queue')->setPublic(true);
		});
	}
}

class Payout
{
	public int $wallet = 7;
	private int $secret = 1;

	public function owner(): string
	{
		return '$wallet';
	}
}

#[Locked('wallet:$wallet')]
class WithVariable extends Payout
{
}

final class ByParent extends WithVariable
{
}

#[Locked('wallet:{wallet}'), Locked('owner:{owner}')]
class WithTwo extends Payout
{
}

final class PayoutHandler
{
	public function __invoke(Payout $message, MessageLock $lock): void
	{
	}
}
