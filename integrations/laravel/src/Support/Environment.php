<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Support;

use Illuminate\Contracts\Foundation\Application;

/**
 * Where the application runs.
 *
 * @internal
 */
final class Environment
{
	/** A boolean in the container. The setting app.env would not do, because it ignores --env and can be cached. */
	private const BOOTED_AS_TEST = 'redislock.booted-as-test';

	public static function remember(Application $app): void
	{
		$app->instance(self::BOOTED_AS_TEST, $app->runningUnitTests() || defined('PHPUNIT_COMPOSER_INSTALL'));
	}

	/** Whether a test is running, even one that pretends to be in another environment. */
	public static function isTest(): bool
	{
		return app()->runningUnitTests() || (app()[self::BOOTED_AS_TEST] ?? false);
	}

	/** A laptop or a test is expected to have other cache stores and extensions than the production servers. */
	public static function isDevelopment(): bool
	{
		return (bool) app()->environment('local', 'testing');
	}
}
