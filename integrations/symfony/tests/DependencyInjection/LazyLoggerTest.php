<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\DependencyInjection;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Config\Matrix\RepeatingHandler;
use RedisLock\Symfony\Tests\Config\Matrix\Scene;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\MonologBundle\MonologBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\Console\Output\BufferedOutput;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\HttpKernel\Kernel;

/** The log channel "redislock" needs a variable that only production has. */
final class LazyLoggerTest extends TestCase
{
	private const COMMANDS = ['about', 'list', 'cache:warmup', 'doctrine:schema:update --dump-sql'];

	private ?Kernel $kernel = null;

	protected function setUp(): void
	{
		Scene::forgetReports();
	}

	protected function tearDown(): void
	{
		$this->kernel?->shutdown();
		unset($_ENV['LOCK_LOG']);
		Scene::forgetReports();
	}

	#[TestWith([[]])]
	#[TestWith([['fence_writes' => true, 'messenger' => ['wake' => true]]])]
	public function testACommandWithNothingToReportDoesNotCreateTheLogger(array $settings): void
	{
		$this->start($settings);
		$_ENV['LOCK_LOG'] = $this->kernel->getProjectDir() . '/locks.log';
		foreach (self::COMMANDS as $command) {
			$this->console($command);
			$this->assertFalse($this->isLoggerCreated(), $command);
		}
	}

	public function testAReportIsLoggedIfPossibleAndNeverFailsACommand(): void
	{
		$this->start(['task_lease' => 30]);
		array_map($this->console(...), self::COMMANDS);
		Scene::forgetReports();
		$_ENV['LOCK_LOG'] = $this->kernel->getProjectDir() . '/locks.log';
		$this->console('cache:warmup');
		$this->assertTrue($this->isLoggerCreated());
		$this->assertStringContainsString('redislock.task_lease is ignored', file_get_contents($_ENV['LOCK_LOG']));
	}

	private function isLoggerCreated(): bool
	{
		return $this->kernel->getContainer()->initialized('monolog.logger.redislock');
	}

	private function console(string $line): void
	{
		$this->kernel->reboot(null);
		$console = new Application($this->kernel);
		$console->setAutoExit(false);
		$this->assertSame(0, $console->run(new StringInput($line), $output = new BufferedOutput()), $output->fetch());
	}

	private function start(array $settings): void
	{
		$this->kernel = new class (Folder::make('logger'), $settings) extends Kernel {
			public function __construct(private readonly string $folder, private readonly array $settings)
			{
				parent::__construct('logger' . bin2hex(random_bytes(4)), false);
			}

			public function getProjectDir(): string
			{
				return $this->folder;
			}

			protected function getContainerClass(): string
			{
				return ucfirst($this->environment) . 'Container';
			}

			public function registerBundles(): iterable
			{
				return [new FrameworkBundle(), new DoctrineBundle(), new MonologBundle(), new RedisLockSymfonyBundle()];
			}

			public function registerContainerConfiguration(LoaderInterface $loader): void
			{
				$loader->load($this->configure(...));
			}

			private function configure(ContainerBuilder $container): void
			{
				$container->loadFromExtension('framework', [
					'secret' => 'test',
					'http_method_override' => false,
					'handle_all_throwables' => true,
					'php_errors' => ['log' => true],
					'semaphore' => false,
					'scheduler' => false,
					'lock' => false,
					'messenger' => ['transports' => ['async' => 'doctrine://default']],
				]);
				$entities = [
					'dir' => __DIR__ . '/../Fence/App/Entity',
					'prefix' => 'RedisLock\Symfony\Tests\Fence\App\Entity',
				];
				$container->loadFromExtension('doctrine', [
					'dbal' => ['url' => 'sqlite:///:memory:'],
					'orm' => ['mappings' => ['App' => $entities]],
				]);
				// Listing the channel makes its logger public.
				$container->loadFromExtension('monolog', ['channels' => ['redislock'], 'handlers' => [
					'locks' => ['type' => 'stream', 'path' => '%env(LOCK_LOG)%', 'channels' => ['redislock']],
				]]);
				$container->loadFromExtension('redislock', ['dsn' => Redis::shared()->dsn] + $this->settings);
				// With a locked message, cache:warmup examines its attribute.
				$container->register('handler', RepeatingHandler::class)->addTag('messenger.message_handler');
			}
		};
		$this->kernel->boot();
	}
}
