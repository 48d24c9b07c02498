<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config;

use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Bus\Unlocked\Kernel;
use RedisLock\Symfony\Tests\Support\Redis;
use stdClass;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\Messenger\Stamp\HandledStamp;

/** Symfony also passes on numbers as text, text as numbers, and null for a variable that is not set. */
final class SettingFormsTest extends TestCase
{
	public function testAMessageRunsWithEachForm(): void
	{
		$bus = Kernel::start(static function (ContainerBuilder $container): void {
			$container->getParameterBag()->add([
				'env(FORMS_NUMBER)' => '60',
				'env(FORMS_DSN)' => Redis::shared()->dsn,
				'seconds' => '60',
			]);
			$container->loadFromExtension('redislock', [
				'dsn' => '%env(csv:FORMS_DSN)%',
				'prefix' => '%env(int:FORMS_NUMBER)%',
				'connect_timeout' => '60',
				'timeout' => '%env(FORMS_NUMBER)%',
				'retry_for' => '%seconds%',
				'persistent' => '%env(not:FORMS_NUMBER)%',
				'fence_writes' => '%env(bool:default::FORMS_UNSET)%',
				'messenger' => [
					'ttl' => '%env(FORMS_NUMBER)%h',
					'wait' => '%env(float:FORMS_NUMBER)%',
					'grace' => '%env(int:FORMS_NUMBER)%',
					'min_delay' => '%env(default::FORMS_UNSET)%',
					'max_delay' => '%env(default:seconds:FORMS_UNSET)%',
					'limit' => '%env(int:default:seconds:FORMS_UNSET)%',
				],
			]);
			$container->register(HoursOfLease::class)->addTag('messenger.message_handler');
			$container->setAlias('bus', 'messenger.default_bus')->setPublic(true);
		})->get('bus');
		$handled = $bus->dispatch(new stdClass(), [new LockStamp('forms')]);
		$this->assertSame(60.0, $handled->last(HandledStamp::class)->getResult());
	}
}

final class HoursOfLease
{
	public function __invoke(stdClass $message): float
	{
		return round((int) Redis::shared()->command('TTL', '60forms') / 3600);
	}
}
