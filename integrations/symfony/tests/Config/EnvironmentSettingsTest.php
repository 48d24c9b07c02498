<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config;

use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\DropIn\Kernel;
use Symfony\Component\Config\Definition\Exception\InvalidConfigurationException;
use Symfony\Component\DependencyInjection\Compiler\MergeExtensionConfigurationPass;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\Lock\Exception\UnserializableKeyException;

/** Settings other than durations, from environment variables. */
final class EnvironmentSettingsTest extends TestCase
{
	protected function tearDown(): void
	{
		unset($_ENV['TEST_SWITCH'], $_ENV['TEST_NUMBER']);
	}

	public function testWhatTheCompilerReadsIsRefusedByName(): void
	{
		$cases = [
			['fence_connections', ['fence_connections' => '%env(csv:X)%']],
			['fence_connections', ['fence_connections' => ['default', '%env(X)%']]],
			['unfenced_tables', ['unfenced_tables' => '%env(csv:X)%']],
			['migrate_from', ['migrate_from' => '%env(json:X)%']],
		];
		foreach ($cases as [$setting, $config]) {
			$container = new ContainerBuilder();
			$container->getParameterBag()->add(['kernel.environment' => 'test', 'kernel.build_dir' => __DIR__]);
			$container->registerExtension((new RedisLockSymfonyBundle())->getContainerExtension());
			$container->loadFromExtension('redislock', $config);
			try {
				(new MergeExtensionConfigurationPass())->process($container);
				$message = 'accepted';
			} catch (InvalidConfigurationException $refusal) {
				$message = $refusal->getMessage();
			}
			// From version 8.2 on, symfony/config refuses a variable in place of a list before we see it.
			$ours = "redislock.$setting cannot come from an environment variable";
			$this->assertMatchesRegularExpression("/$ours|^A dynamic value .* path \"redislock.$setting\"/", $message);
		}
	}

	public function testSwitchesAndNumbers(): void
	{
		$_ENV = ['TEST_SWITCH' => 'false', 'TEST_NUMBER' => '3'] + $_ENV;
		$switch = '%env(bool:TEST_SWITCH)%';
		$kernel = new Kernel([], [
			'persistent' => $switch,
			'hand_over' => $switch,
			'confirm_release' => $switch,
			'fence_writes' => $switch,
			'messenger' => ['checkpoints' => $switch, 'limit' => '%env(int:TEST_NUMBER)%'],
		]);
		$this->assertTrue(($lock = $kernel->get('lock.factory')->createLock(uniqid()))->acquire());
		$this->expectException(UnserializableKeyException::class);
		serialize($lock->key());
	}
}
