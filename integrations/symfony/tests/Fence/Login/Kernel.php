<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Login;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Fence\App\Handlers;
use RedisLock\Symfony\Tests\Fence\Login\Entity\Member;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Log;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Bundle\SecurityBundle\SecurityBundle;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;

/** An application with a lazy and a stateless firewall. It has no routes, so each request brings its controller. */
final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), new SecurityBundle(), new RedisLockSymfonyBundle()];
	}

	public function getProjectDir(): string
	{
		static $folder = null;
		return $folder ??= Folder::make('login');
	}

	private function configureContainer(ContainerConfigurator $container): void
	{
		$container->extension('framework', [
			'secret' => 'test',
			'test' => true,
			'http_method_override' => false,
			'handle_all_throwables' => true,
			'php_errors' => ['log' => true],
			'session' => ['storage_factory_id' => 'session.storage.factory.mock_file'],
		]);
		$rememberMe = ['secret' => 'test', 'always_remember_me' => true];
		$container->extension('security', [
			'password_hashers' => [Member::class => 'plaintext'],
			'providers' => ['members' => ['entity' => ['class' => Member::class, 'property' => 'name']]],
			'firewalls' => [
				'api' => ['pattern' => '^/api', 'stateless' => true, 'http_basic' => null],
				'main' => ['lazy' => true, 'form_login' => null, 'switch_user' => true, 'remember_me' => $rememberMe],
			],
		]);
		$container->extension('doctrine', [
			'dbal' => ['driver' => 'pdo_sqlite', 'path' => '%kernel.project_dir%/members.sqlite'],
			'orm' => ['mappings' => ['App' => ['dir' => __DIR__ . '/Entity', 'prefix' => __NAMESPACE__ . '\Entity']]],
		]);
		$container->extension('redislock', ['dsn' => Redis::shared()->dsn]);
		$services = $container->services()->defaults()->autowire()->autoconfigure();
		$services->set('logger', Log::class);
		$services->set(Handlers::class);
		$services->alias('fenced', Fenced::class)->public();
		$services->alias('security', 'security.helper')->public();
	}
}
