<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\DropIn;

use Psr\Log\NullLogger;
use RedisLock\Client;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\Console\Output\NullOutput;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;

/** A booted application in this process. Several can run at once. */
final class Kernel extends BaseKernel implements CompilerPassInterface
{
	private string $folder;

	/** @param array|null $redislock null: without the bundle */
	public function __construct(private array $framework, private ?array $redislock, private bool $ownClient = false)
	{
		parent::__construct(uniqid('test'), false);
		$this->folder = Folder::make('drop-in');
		$this->boot();
	}

	public function getProjectDir(): string
	{
		return $this->folder;
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), ...($this->redislock === null ? [] : [new RedisLockSymfonyBundle()])];
	}

	public function registerContainerConfiguration(LoaderInterface $loader): void
	{
		$loader->load(function ($container) {
			$container->loadFromExtension('framework', $this->framework + [
				'secret' => 'test',
				'http_method_override' => false,
				'handle_all_throwables' => true,
				'php_errors' => ['log' => true],
				'lock' => 'redislock',
				'semaphore' => false,
				'messenger' => ['transports' => ['async' => 'in-memory://']],
			]);
			$public = ['lock.factory', 'messenger.default_bus'];
			if ($this->redislock !== null) {
				$container->loadFromExtension('redislock', $this->redislock + ['dsn' => Redis::shared()->dsn]);
				$public[] = Client::class;
			}
			if ($this->ownClient) {
				$servers = str_replace('redislock+', '', Redis::shared()->dsn);
				$container->autowire(Client::class)->setArguments(['$servers' => $servers, '$timeout' => 10.0]);
			}
			foreach ([...$public, ...(isset($this->framework['rate_limiter']) ? ['limiter.api'] : [])] as $id) {
				$container->setAlias("public.$id", $id)->setPublic(true);
			}
			$container->autowire(Import::class)->setAutoconfigured(true);
			$container->register('logger', NullLogger::class);
		});
	}

	/** FrameworkBundle 8.1 hands options that nobody has set to a rate limiter, and that of 7.4 refuses the ones it does not know. */
	public function process(ContainerBuilder $container): void
	{
		if ($container->hasDefinition('limiter.api')) {
			$limiter = $container->getDefinition('limiter.api');
			$limiter->replaceArgument(0, array_filter($limiter->getArgument(0), fn ($option) => $option !== null));
		}
	}

	public function get(string $id): object
	{
		return $this->container->get("public.$id");
	}

	public function run(string $line): void
	{
		$console = new Application($this);
		$console->setAutoExit(false);
		$console->run(new StringInput("$line -n"), new NullOutput());
	}
}
