<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus;

use PHPUnit\Framework\TestCase;
use Psr\Log\NullLogger;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use stdClass;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

/** Buses whose parts the application has put together itself. */
final class CustomBusTest extends TestCase
{
	public function testTheOnlyBusIsBuiltByHandAndListsTheMiddleware(): void
	{
		$this->assertSame('custom', self::handleOn('by_hand'));
	}

	public function testACompilerPassGivesHandleMessageAnotherLocator(): void
	{
		$this->assertSame('custom', self::handleOn('locator'));
	}

	private static function handleOn(string $environment): string
	{
		Redis::shared()->command('FLUSHALL');
		($kernel = new CustomBusKernel($environment, Folder::make($environment)))->boot();
		$stamps = [new LockStamp('custom'), new ReceivedStamp('async')];
		$handled = $kernel->getContainer()->get('bus')->dispatch(new stdClass(), $stamps);
		return $handled->last(HandledStamp::class)->getResult();
	}
}

final class CustomBusHandler
{
	public function __invoke(stdClass $message, MessageLock $lock): string
	{
		return $lock->name;
	}
}

final class CustomBusKernel extends Kernel implements CompilerPassInterface
{
	public function __construct(string $environment, private string $folder)
	{
		parent::__construct($environment, false);
	}

	public function getProjectDir(): string
	{
		return $this->folder;
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new RedisLockSymfonyBundle()];
	}

	public function registerContainerConfiguration(LoaderInterface $loader): void
	{
		$loader->load(function ($container) {
			$isByHand = $this->environment === 'by_hand';
			$container->loadFromExtension('framework', [
				'secret' => 'test',
				'http_method_override' => false,
				'handle_all_throwables' => true,
				'php_errors' => ['log' => true],
				'semaphore' => false,
				'messenger' => ['transports' => ['async' => 'in-memory://']] + ($isByHand ? ['buses' => []] : []),
			]);
			$container->loadFromExtension('redislock', ['dsn' => Redis::shared()->dsn, 'prefix' => '']);
			$container->setAlias('bus', 'messenger.default_bus')->setPublic(true);
			$container->register('logger', NullLogger::class);
			$container->register('handlers', HandlersLocator::class)
				->setArguments([['*' => [new Definition(CustomBusHandler::class)]]]);
			if ($isByHand) {
				// Symfony 8.2 only finds the default bus if it is an alias.
				$container->setAlias('messenger.default_bus', 'by_hand');
				$container->register('by_hand', MessageBus::class)->addTag('messenger.bus')->addArgument([
					new Reference('redislock.messenger_middleware'),
					new Definition(HandleMessageMiddleware::class, [new Reference('handlers')]),
				]);
			}
		});
	}

	public function process(ContainerBuilder $container): void
	{
		if ($this->environment === 'locator') {
			$container->getDefinition('messenger.bus.default.middleware.handle_message')
				->replaceArgument(0, new Reference('handlers'));
		}
	}
}
