<?php
declare(strict_types=1);

// Boots a Laravel application on the servers of Fleet.

namespace RedisLock\Tests\Withdrawals\Laravel;

use Closure;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Foundation\Application;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\RedisLockServiceProvider;
use RedisLock\Tests\Withdrawals\Teller;

require getenv('TEST_LARAVEL_VENDOR') . '/autoload.php';
require __DIR__ . '/../Teller.php';

$isStock = (bool) getenv('TEST_STOCK');
@mkdir(($base = getcwd() . '/laravel-' . (int) $isStock) . '/bootstrap/cache', recursive: true);
$providers = $isStock ? [] : [RedisLockServiceProvider::class];
$app = Application::configure($base)->withProviders($providers, false)->withExceptions()->create();
$app->make(Kernel::class)->bootstrap();
config([
	'logging.default' => 'null',
	'cache.default' => 'redis',
	'cache.stores.redis.driver' => $isStock ? 'redis' : 'redislock',
	'cache.stores.redis.lock_connection' => 'cache',
	'database.redis.cache.port' => getenv('TEST_LOCK_PORT'),
	'database.redis.cache.database' => 0,
	'database.redis.default.port' => getenv('TEST_QUEUE'),
	'database.default' => 'main',
	'database.connections.main' => json_decode(getenv('TEST_DATABASE'), true),
	'database.redis.options.prefix' => '',
	'queue.default' => 'redis',
	'queue.connections.redis.retry_after' => 3600,
	'queue.failed.driver' => 'null',
]);

/** Runs queue:work. */
function work(Closure $dispatch): void
{
	Queue::looping(static fn () => Teller::ready($dispatch));
	Queue::before(static fn () => print("attempt\n"));
	Queue::exceptionOccurred(static fn (JobExceptionOccurred $event) => Teller::fail($event->exception));
	Queue::failing(static fn () => print("abandoned\n"));
	// Laravel's worker quits after it has lost a connection. This process stays, so that a retry meets what was left.
	while (app(Kernel::class)->call('queue:work --sleep=0.01 --memory=1024 --quiet') === 0) {
		app('queue.worker')->shouldQuit = false;
	}
}
