<?php

// queue:work, which puts each job that the test sends on its own queue. The locks have the quick start's settings.
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use RedisLock\Client;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\RedisLockServiceProvider;
use RedisLock\Pdo\Schema;

require getenv('TEST_LARAVEL_VENDOR') . '/autoload.php';

final class Job implements ShouldQueue
{
	use Queueable;

	/** Null before the first job. */
	public static array|string|null $result = null;

	public function __construct(public array $order)
	{
	}

	public function middleware(): array
	{
		return [Fenced::writes($this->order['name'])->waitFor($this->order['wait'])];
	}

	public function handle(Client $client): void
	{
		DB::table('done')->insert(['name' => $this->order['name']]);
		self::$result = perform($client, $this->order);
	}
}

mkdir(($base = getenv('TEST_WORK') . '/laravel-' . getmypid()) . '/bootstrap/cache', recursive: true);
$providers = [RedisLockServiceProvider::class];
$app = Application::configure($base)->withProviders($providers, false)->withExceptions()->create();
$app->make(Kernel::class)->bootstrap();
$redis = ['host' => explode('@', $argument['dsn'])[1], 'port' => 0, 'username' => 'app', 'password' => 'secret'];
config([
	'logging.default' => 'null',
	// Keep the cache and the queue out of Redis. Otherwise, Laravel's own connection would end the worker.
	'cache.default' => 'array',
	'cache.prefix' => $argument['prefix'],
	'cache.stores.redis.driver' => 'redislock',
	'redislock.store' => 'redis',
	'database.redis' => ['client' => 'phpredis', 'default' => $redis, 'cache' => $redis],
	'database.default' => 'sqlite',
	'database.connections.sqlite.database' => ':memory:',
	'queue.default' => 'database',
	'queue.failed.driver' => 'null',
]);
array_map(DB::statement(...), [
	...Schema::sql('sqlite'),
	'CREATE TABLE done (name)',
	'CREATE TABLE jobs (id INTEGER PRIMARY KEY, queue, payload, attempts, reserved_at, available_at, created_at)',
]);
Queue::exceptionOccurred(static fn (JobExceptionOccurred $event) => Job::$result = describe($event->exception));
Queue::looping(static function (): void {
	if (Job::$result !== null) {
		tell(answer(Job::$result));
	}
	Job::$result = 'the job has not run';
	// Forget a job that has gone back to its queue, because the test does not wait for it.
	Queue::clear('default');
	Queue::push(new Job(hear()));
});
$app->make(Kernel::class)->call('queue:work --sleep=0 --memory=1024 --quiet');
