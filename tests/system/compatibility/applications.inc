<?php
/* The smallest applications that boot the Laravel and the Symfony package of any version. */
declare(strict_types=1);

use Illuminate\Foundation\Application;
use Illuminate\Foundation\Bootstrap\LoadConfiguration;
use Symfony\Component\HttpKernel\Bundle\BundleInterface;

/** Cache, locks and queue are on the Redis at $socket. */
function laravel_application(string $socket): Application
{
	$folder = getenv('TEST_WORK') . '/laravel-' . bin2hex(random_bytes(6));
	mkdir("$folder/bootstrap/cache", recursive: true);
	$app = Application::configure($folder)
		->withProviders([RedisLock\Laravel\RedisLockServiceProvider::class])
		->withExceptions()
		->create();
	$app->afterBootstrapping(LoadConfiguration::class, fn () => $app['config']->set([
		'database.redis' => ['client' => 'predis', 'default' => ['scheme' => 'unix', 'path' => $socket]],
		'cache.default' => 'redis',
		'cache.stores.redis' => ['driver' => 'redislock', 'connection' => 'default'],
		'queue.default' => 'redis',
		'queue.failed.driver' => 'null',
		'logging.default' => 'stderr',
		'logging.channels.stderr.level' => 'error',
	]));
	$app->make(Illuminate\Contracts\Console\Kernel::class)->bootstrap();
	return $app;
}

function symfony_bundle(): BundleInterface
{
	// Version 0.1, which has written stored data too, had another name for it.
	return class_exists(RedisLock\Symfony\RedisLockSymfonyBundle::class)
		? new RedisLock\Symfony\RedisLockSymfonyBundle()
		: new RedisLock\Symfony\RedisLockBundle();
}
