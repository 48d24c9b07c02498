<?php

// laravel.php work QUEUE, or laravel.php dispatch ORDERS. The orders are JSON: each has its ID, customer and queue.

declare(strict_types=1);

namespace RedisLock\Tests\Payments;

use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Log\Events\MessageLogged;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Log;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\HasFence;
use RedisLock\Laravel\RedisLockServiceProvider;

require getenv('TEST_LARAVEL_VENDOR') . '/autoload.php';
require __DIR__ . '/payment.php';

final class Pay implements ShouldQueue
{
	use HasFence;
	use Queueable;

	public int $tries = 0;

	public int $timeout = 600;

	public function __construct(public int $order, public int $customer)
	{
	}

	public function middleware(): array
	{
		return [(new Fenced("customer:$this->customer"))->expireAfter(TTL)->releaseAfter(1, 1)];
	}

	public function handle(): void
	{
		$fence = $this->fence(...);
		pay($this->order, $this->customer, DB::scalar(...), DB::statement(...), DB::transaction(...), $fence);
	}
}

@mkdir(settings()['folder'] . '/bootstrap/cache', recursive: true);
$providers = [RedisLockServiceProvider::class];
$app = Application::configure(settings()['folder'])->withProviders($providers, false)->withExceptions()->create();
$app->make(Kernel::class)->bootstrap();
config([
	'logging.default' => 'null',
	// Laravel's own connection to Redis would end the worker in an outage.
	'cache.default' => 'array',
	'cache.stores.locks' => ['driver' => 'redislock', 'servers' => settings()['dsn']],
	'database.redis' => ['default' => ['host' => settings()['folder'] . '/no-redis', 'port' => 0]],
	'redislock.store' => 'locks',
	'database.default' => 'main',
	'database.connections.main' => settings()['database'],
	'queue.default' => 'database',
	'queue.connections.database.retry_after' => settings()['redeliverAfter'],
	'queue.failed.driver' => 'null',
]);
if ($argv[1] === 'dispatch') {
	DB::statement('CREATE TABLE jobs (id SERIAL PRIMARY KEY, queue TEXT, payload TEXT, attempts INT, '
		. 'reserved_at BIGINT, available_at BIGINT, created_at BIGINT)');
	foreach (json_decode($argv[2]) as [$order, $customer, $queue]) {
		Queue::pushOn($queue, new Pay($order, $customer));
	}
	exit;
}
Log::listen(static fn (MessageLogged $entry) => note('log', $entry->message));
Queue::exceptionOccurred(static fn (JobExceptionOccurred $event) => note('failures', $event->exception::class));
exit($app->make(Kernel::class)->call("queue:work --queue=$argv[2] --sleep=0.1 --backoff=1 --memory=1024 --quiet"));
