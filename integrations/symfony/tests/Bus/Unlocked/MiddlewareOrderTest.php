<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus\Unlocked;

use PHPUnit\Framework\TestCase;
use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisLock\Client;
use RedisLock\Symfony\DependencyInjection\MiddlewarePass;
use RedisLock\Symfony\Messenger\LockStamp;
use ReflectionClass;
use ReflectionProperty;
use stdClass;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

/** The lock's place in the list that Messenger finally builds, which lacks some repeats of the configured one. */
final class MiddlewareOrderTest extends TestCase
{
	private const OWN = ['doctrine_transaction', 'own_transaction', 'audit'];
	private const SYMFONY_8_2 = ['flow_context', 'dispatch_on_failure', 'chain'];
	private const DEFERRAL = 'dispatch_after_current_bus';
	private const PREPARING = [
		'add_bus_name_stamp_middleware',
		'reject_redelivered_message_middleware',
		'failed_message_processing_middleware',
	];

	public function testRepeatsOfDefaultMiddlewareDoNotMoveTheLock(): void
	{
		$ids = [self::DEFERRAL, 'messenger.middleware.' . self::DEFERRAL, 'send_message', ...self::PREPARING];
		$orders = [[], ['doctrine_transaction', self::DEFERRAL], ...self::orders([...$ids, ...self::OWN])];
		$buses = self::buses($orders, withDefaults: true);
		foreach ($buses as $index => $bus) {
			$order = implode(', ', $orders[$index]);
			$this->assertSame(self::beforeLock($buses[0]), self::beforeLock($bus), $order);
			$this->assertSame(
				['SendMessageMiddleware', 'LockGate', 'HandlerMiddleware', 'HandleMessageMiddleware'],
				array_slice(array_diff(self::built($bus), ['chain']), -4),
				$order,
			);
			$this->assertEndUnderTheLock(array_intersect(self::OWN, $orders[$index]), $bus);
		}
	}

	public function testAListedLockKeepsItsFirstPlace(): void
	{
		$once = ['audit', MiddlewarePass::MIDDLEWARE, 'own_transaction', 'send_message', 'handle_message'];
		[$plain, $repeating] = self::buses([$once, [...$once, MiddlewarePass::MIDDLEWARE]], withDefaults: false);
		$this->assertSame(['GatedStackMiddleware', 'audit'], self::beforeLock($plain));
		$this->assertSame(self::built($plain), self::built($repeating));
	}

	public function testWithoutTheDefaultsTheLockStillSurroundsDoctrinesTransaction(): void
	{
		$orders = array_map(
			static fn (array $ids) => [self::DEFERRAL, ...$ids, 'doctrine_transaction', 'handle_message'],
			self::orders([self::DEFERRAL, 'doctrine_transaction', 'audit', ...self::PREPARING]),
		);
		foreach (self::buses($orders, withDefaults: false) as $bus) {
			$this->assertEndUnderTheLock(['doctrine_transaction'], $bus);
		}
	}

	public function testWithoutTheDefaultsTheLockStaysBehindWhatPreparesAMessage(): void
	{
		$orders = [['audit', self::PREPARING[0], 'handle_message'], [self::OWN[0], self::DEFERRAL, 'handle_message']];
		$this->assertSame([
			['GatedStackMiddleware', 'audit', 'AddBusNameStampMiddleware'],
			['GatedStackMiddleware', 'doctrine_transaction', 'DispatchAfterCurrentBusMiddleware'],
		], array_map(self::beforeLock(...), self::buses($orders, withDefaults: false)));
	}

	/** Its new middleware is replaced by stand-ins. RelianceTest checks the order of the installed version. */
	public function testTheOrderOfSymfony82(): void
	{
		$order = ['flow_context', 'dispatch_on_failure', self::DEFERRAL, 'send_message', 'chain', 'handle_message'];
		$this->assertSame([
			'flow_context', 'dispatch_on_failure', 'DispatchAfterCurrentBusMiddleware', 'LockMiddleware',
			'SendMessageMiddleware', 'LockGate', 'chain', 'HandlerMiddleware', 'HandleMessageMiddleware',
		], self::built(self::buses([$order], withDefaults: false)[0]));
	}

	private function assertEndUnderTheLock(array $ids, MessageBus $bus): void
	{
		foreach ([[], [new ReceivedStamp('queue')]] as $stamps) {
			$message = (object) ['endedUnderLock' => []];
			$bus->dispatch($message, [new LockStamp('order'), ...$stamps]);
			$this->assertSame([], array_diff($ids, $message->endedUnderLock), implode(', ', self::built($bus)));
		}
	}

	/** @return list<list<string>> */
	private static function orders(array $ids): array
	{
		$random = new Randomizer(new Mt19937(1));
		$pick = static fn (): string => $ids[$random->getInt(0, count($ids) - 1)];
		return array_map(static fn (): array => array_map($pick, range(0, $random->getInt(1, 6))), range(1, 50));
	}

	/** @return list<MessageBus> */
	private static function buses(array $orders, bool $withDefaults): array
	{
		$container = Kernel::start(static function (ContainerBuilder $container) use ($orders, $withDefaults): void {
			$buses = [];
			foreach ($orders as $index => $order) {
				$buses["bus$index"] = ['default_middleware' => $withDefaults] + array_filter(['middleware' => $order]);
				$container->setAlias("public$index", "bus$index")->setPublic(true);
			}
			$container->loadFromExtension('framework', ['messenger' => ['default_bus' => 'bus0', 'buses' => $buses]]);
			foreach ([...self::OWN, ...self::SYMFONY_8_2] as $id) {
				$container->register("messenger.middleware.$id", LockProbe::class)
					->setArguments([$id, new Reference(Client::class)])->setAbstract($id === 'doctrine_transaction');
			}
			$container->register(IdleHandler::class)->addTag('messenger.message_handler');
		});
		return array_map(static fn (int $index) => $container->get("public$index"), array_keys($orders));
	}

	/** @return list<string> */
	private static function built(MessageBus $bus): array
	{
		return array_map(
			static fn ($one) => $one instanceof LockProbe ? $one->id : (new ReflectionClass($one))->getShortName(),
			[...(new ReflectionProperty($bus, 'middlewareAggregate'))->getValue($bus)],
		);
	}

	/** @return list<string> */
	private static function beforeLock(MessageBus $bus): array
	{
		return array_slice(self::built($bus), 0, array_search('LockMiddleware', self::built($bus), true));
	}
}

/** Asks Redis for the lock where a transaction would commit. */
final class LockProbe implements MiddlewareInterface
{
	public function __construct(public string $id, private Client $client)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$handled = $stack->next()->handle($envelope, $stack);
		$message = $envelope->getMessage();
		// Of two with one id, the outer one commits.
		$message->endedUnderLock[$this->id] = $this->client->inspect('order')['held'] ? $this->id : '';
		return $handled;
	}
}

final class IdleHandler
{
	public function __invoke(stdClass $message): void
	{
	}
}
