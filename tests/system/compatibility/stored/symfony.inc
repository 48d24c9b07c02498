<?php
/* Serialized keys of held locks, and messages with every stamp that goes into a queue, in both of Symfony's formats. */
declare(strict_types=1);

use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\Messenger\ContentionStamp;
use RedisLock\Symfony\Messenger\KeptLockStamp;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Lock\Key;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;
use Symfony\Component\Messenger\Transport\Serialization\Serializer;

require __DIR__ . '/../applications.inc';

final class StoredMessage
{
	public int $cents = 250;
}

final class StoredMessageHandler
{
	public function __invoke(StoredMessage $message, MessageLock $lock): int
	{
		return $lock->fence;
	}
}

final class StoredKernel extends Kernel
{
	public function __construct(private string $socket)
	{
		parent::__construct('prod', false);
	}

	public function getProjectDir(): string
	{
		return dirname($this->socket);
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), symfony_bundle()];
	}

	public function registerContainerConfiguration(LoaderInterface $loader): void
	{
		$loader->load(function (ContainerBuilder $container): void {
			$container->loadFromExtension('framework', ['secret' => 'test', 'messenger' => []]);
			$container->loadFromExtension('redislock', ['dsn' => "redislock+unix://$this->socket"]);
			$container->register('handler', StoredMessageHandler::class)->addTag('messenger.message_handler');
		});
	}
}

function serializers(): array
{
	return ['php' => new PhpSerializer(), 'json' => Serializer::create()];
}

function lock_stamp(string $name, bool $holds): LockStamp
{
	return new LockStamp($name, 600.0, 0.5, true, ...($holds ? ['minHold' => 600.0, 'dropIfHeld' => true] : []));
}

function write(string $socket, bool $holds): array
{
	$client = new RedisLock\Client("unix://$socket");
	$written = [];
	foreach (['report', str_repeat('long', 500)] as $name) {
		$lock = (new LockFactory(new LockStore($client)))->createLockFromKey($key = new Key($name), 600.0, false);
		same(true, $lock->acquire(), 'acquired');
		$written['keys'][] = [serialize($key), $lock->fence()];
	}
	foreach (serializers() as $format => $serializer) {
		$lock = $client->lock($format, 600.0);
		$fence = $lock->acquire();
		$written[$format] = [$fence, $serializer->encode(new Envelope(new StoredMessage(), [
			lock_stamp($format, $holds),
			new ContentionStamp(3),
			new KeptLockStamp($format, $lock->detach(), $fence),
		]))];
	}
	return $written;
}

function read(string $socket, array $written, bool $holds): void
{
	$factory = new LockFactory(new LockStore(new RedisLock\Client("unix://$socket")));
	foreach ($written['keys'] as [$serialized, $fence]) {
		$lock = $factory->createLockFromKey($key = unserialize($serialized), 600.0, false);
		same([true, $fence], [$lock->isAcquired(), $lock->fence()], 'the key holds its lock');
		same(false, $factory->createLock((string) $key)->acquire(), 'and excludes others');
		$lock->refresh();
		$lock->release();
		same(true, $factory->createLock((string) $key)->acquire(), 'until it is released');
	}

	$kernel = new StoredKernel($socket);
	$kernel->boot();
	foreach (serializers() as $format => $serializer) {
		[$fence, $encoded] = $written[$format];
		$envelope = $serializer->decode($encoded);
		foreach ([lock_stamp($format, $holds), new ContentionStamp(3)] as $stamp) {
			same((array) $stamp, (array) $envelope->last($stamp::class), "$format: every property of " . $stamp::class);
		}
		// The lock is still held, so the handler only runs if the kept token is understood.
		$handled = $kernel->getContainer()->get('messenger.default_bus')->dispatch($envelope, [new ReceivedStamp('a')]);
		check($handled->last(HandledStamp::class)->getResult() > $fence, "$format: handled under the kept lock");
		if ($holds) {
			same(false, $factory->createLock($format)->acquire(), "$format: which stays for its minimum hold");
		}
	}
}
