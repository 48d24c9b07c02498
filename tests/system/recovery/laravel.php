<?php

// queue:work, which puts each job that the test sends on its own queue. The locks have the quick start's settings.
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Queue\Events\WorkerStopping;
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
		return has_lock($this->order) ? [Fenced::writes($this->order['name'])->waitFor($this->order['wait'])] : [];
	}

	public function handle(Client $client): void
	{
		if (isset($this->order['id'])) {
			$query = DB::statement(...);
			self::$result = book($this->order, $query, $query, DB::transaction(...), Fenced::once(...));
			return;
		}
		DB::table('done')->insert(['name' => $this->order['name']]);
		self::$result = perform($client, $this->order);
	}
}

mkdir(($base = getenv('TEST_WORK') . '/laravel-' . getmypid()) . '/bootstrap/cache', recursive: true);
$providers = [RedisLockServiceProvider::class];
$app = Application::configure($base)->withProviders($providers, false)->withExceptions()->create();
$app->make(Kernel::class)->bootstrap();
$redis = ['host' => explode('@', $argument['dsn'])[1], 'port' => 0, 'username' => 'app', 'password' => 'secret'];
$database = $argument['database'];
$hasQueue = $database['hasQueue'] ?? false;
config([
	'logging.default' => 'null',
	// Keep the cache and the queue out of Redis. Otherwise, Laravel's own connection would end the worker.
	'cache.default' => 'array',
	'cache.prefix' => $argument['prefix'],
	'cache.stores.redis.driver' => 'redislock',
	'redislock.store' => 'redis',
	'database.redis' => ['client' => 'phpredis', 'default' => $redis, 'cache' => $redis],
	'database.default' => $database === null ? 'sqlite' : 'server',
	'database.connections.server' => ['username' => 'app'] + (array) $database,
	'database.connections.sender' => ['username' => 'root'] + (array) $database,
	'database.connections.sqlite.database' => ':memory:',
	'queue.default' => 'database',
	'queue.connections.database.connection' => $hasQueue ? 'server' : 'sqlite',
	// Send through another connection, because a query on the worker's own could repair it.
	'queue.connections.sender' =>
		['connection' => $hasQueue ? 'sender' : 'sqlite'] + config('queue.connections.database'),
	'queue.failed.driver' => 'null',
]);
array_map(DB::connection('sqlite')->statement(...), [
	...Schema::sql('sqlite'),
	'CREATE TABLE done (name)',
	'CREATE TABLE jobs (id INTEGER PRIMARY KEY, queue, payload, attempts, reserved_at, available_at, created_at)',
]);
Queue::exceptionOccurred(static fn (JobExceptionOccurred $event) => Job::$result = describe($event->exception));
Queue::looping(static function (): void {
	if (Job::$result !== null) {
		tell(answer(Job::$result));
	}
	$job = new Job(hear());
	// The worker must also poll while its database is down.
	Job::$result = attempt(static function () use ($job): string {
		// Forget a job that has gone back to its queue, because the test does not wait for it.
		Queue::connection('sender')->clear('default');
		Queue::connection('sender')->push($job);
		return 'the job has not run';
	});
	DB::disconnect('sender');
});
Queue::stopping(static fn (WorkerStopping $event) => print("stopped: {$event->reason?->name}\n"));
// Give a job attempts to spare, as the quick start does. Only then does Laravel release it on its lost connection.
$options = $database === null ? '' : '--tries=5 --timeout=0';
exit($app->make(Kernel::class)->call("queue:work --sleep=0 --memory=1024 --quiet $options"));
