<?php
declare(strict_types=1);

// Boots a Laravel application on the servers of Fleet.

namespace RedisLock\Tests\Withdrawals\Laravel;

use Closure;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Foundation\Application;
use Illuminate\Log\Events\MessageLogged;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Log;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\RedisLockServiceProvider;
use RedisLock\Tests\Withdrawals\Teller;
use Symfony\Component\Console\Input\StringInput;

use function RedisLock\Tests\Withdrawals\autoload;

require __DIR__ . '/../autoload.php';
require __DIR__ . '/../Teller.php';

autoload(getenv('TEST_LARAVEL_VENDOR'));

$isStock = (bool) getenv('TEST_STOCK');
$base = getcwd() . '/laravel-' . (getenv('TEST_RELEASE') ? 'released' : (int) $isStock);
@mkdir("$base/bootstrap/cache", recursive: true);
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
if (getenv('TEST_SHARES_CONNECTION')) {
	require __DIR__ . '/sleep.php';
	config([
		'database.redis.default.port' => getenv('TEST_LOCK_PORT'),
		'queue.default' => 'database',
		'queue.connections.database.retry_after' => 3600,
	]);
}

/** Connects the worker's events with Teller. */
function listen(Closure $dispatch): void
{
	Queue::looping(static fn () => Teller::ready($dispatch));
	Queue::before(static fn () => print("attempt\n"));
	Queue::exceptionOccurred(static fn (JobExceptionOccurred $event) => Teller::fail($event->exception));
	Queue::failing(static fn () => print("abandoned\n"));
}

/** Runs queue:work. */
function work(Closure $dispatch): void
{
	listen($dispatch);
	if (getenv('TEST_SHARES_CONNECTION')) {
		supervise();
	}
	// Laravel's worker quits after it has lost a connection. This process stays, so that a retry meets what was left.
	while (app(Kernel::class)->call('queue:work --sleep=0.01 --memory=1024 --quiet') === 0) {
		app('queue.worker')->shouldQuit = false;
	}
}

/** Says when the worker exits, and restarts it with a new connection. A new process each time would take too long. */
function supervise(): never
{
	Queue::before(static fn () => Teller::reach('reserved'));
	Log::listen(static fn (MessageLogged $entry) => print('logged ' . strtr($entry->message, "\n", ' ') . "\n"));
	while (app(Kernel::class)->handle(new StringInput('queue:work --sleep=0 --memory=1024 --quiet')) === 0) {
		echo "exited\n";
		DB::disconnect();
		app('db.transactions')->rollback('main', 0);
		$worker = app('queue.worker');
		$worker->shouldQuit = false;
		if (property_exists($worker, 'lostConnection')) {
			$worker->lostConnection = false;
		}
	}
	exit(1);
}
