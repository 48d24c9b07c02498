<?php

declare(strict_types=1);

// Laravel's interfaces. The control lacks the package, and uses WithoutOverlapping, Cache::lock() and a transaction.

namespace RedisLock\Bench\Grown;

use Closure;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Contracts\Http\Kernel as HttpKernel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\HasMany;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Http\Request;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Route;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\RedisLockServiceProvider;
use RuntimeException;

require getenv('BENCH_LARAVEL') . '/autoload.php';
require __DIR__ . '/Database.php';
require __DIR__ . '/Meter.php';

final class Item extends Model
{
}

final class Entry extends Model
{
}

final class Order extends Model
{
	/** @var bool */
	public $timestamps = false;

	/** @return HasMany<Item, $this> */
	public function items(): HasMany
	{
		return $this->hasMany(Item::class);
	}

	/** An eager load, a query with a function, and a write. */
	public static function settle(): void
	{
		$order = self::query()->with('items')->findOrFail(7);
		$order->increment('cents', (int) $order->items()->sum('cents'));
	}

	/** One read and one write. */
	public static function addCent(): void
	{
		DB::transaction(static fn () => self::query()->findOrFail(7)->increment('cents'));
	}
}

final class Settle implements ShouldQueue
{
	use Queueable;

	public static int $done = 0;

	public function __construct(public Order $order, public object $lock)
	{
	}

	/** @return list<object> */
	public function middleware(): array
	{
		return [$this->lock];
	}

	public function handle(): void
	{
		Order::settle();
		self::$done++;
	}
}

final class Count implements ShouldQueue
{
	use Queueable;

	/** @var class-string<Fenced|WithoutOverlapping> */
	public static string $lock;

	public function __construct(public int $reads = 0, public int $writes = 0, public mixed $models = null)
	{
	}

	/** @return list<object> */
	public function middleware(): array
	{
		return [(new self::$lock('counter'))->expireAfter(300)];
	}

	public function handle(): void
	{
		for ($done = 0; $done < $this->reads; $done++) {
			DB::table('counters')->where('id', 1)->first();
		}
		for ($done = 0; $done < $this->writes; $done++) {
			DB::table('counters')->where('id', 1)->update(['n' => $done]);
		}
	}
}

function boot(Meter $meter): void
{
	$isControl = $meter->column === 'control';
	mkdir(($base = getenv('BENCH_FOLDER') . '/' . getmypid()) . '/bootstrap/cache', recursive: true);
	$app = Application::configure($base)->withProviders($isControl ? [] : [RedisLockServiceProvider::class], false)
		->withMiddleware()->withExceptions()->create();
	$app->make(Kernel::class)->bootstrap();
	$database = $meter->database;
	$redis = ['host' => '127.0.0.1', 'port' => getenv('TEST_REDIS_PORT')];
	$place = $database->driver === 'pgsql'
		? ['driver' => 'pgsql', 'host' => dirname($database->relaySocket)]
		: ['driver' => 'mariadb', 'unix_socket' => $database->relaySocket, 'password' => ''];
	config([
		'logging.default' => 'stderr',
		'cache.default' => 'redis',
		'cache.stores.redis.driver' => $isControl ? 'redis' : 'redislock',
		'database.redis' => ['client' => 'phpredis', 'default' => $redis, 'cache' => $redis],
		'database.default' => 'main',
		'database.connections.main' => $place + ['username' => $database->user, 'database' => Database::NAME],
		'queue.default' => 'database',
	]);
}

function workOneJob(string $queue): void
{
	$before = Settle::$done;
	app('queue.worker')->runNextJob($queue, 'default', new WorkerOptions(sleep: 0));
	if (Settle::$done === $before) {
		throw new RuntimeException('No job has run');
	}
}

/** Each query has IDs that no earlier one had. */
function loadItems(): void
{
	static $first = 0;
	for ($done = 0; $done < 20; $done++) {
		$first++;
		DB::table('items')->whereIntegerInRaw('items.order_id', [$first, $first + 1, $first + 2])->get();
	}
}

/**
 * Leaves out the lock itself, by subtracting work that has 20 queries fewer.
 *
 * @param array<string, float> $short
 * @param array<string, float> $long
 * @return array<string, float>
 */
function perQuery(array $short, array $long): array
{
	foreach ($long as $unit => $cost) {
		$long[$unit] = ($cost - $short[$unit]) / 20;
	}
	return $long;
}

$meter = new Meter();
$meter->loadPackages();
boot($meter);
$isControl = $meter->column === 'control';
$locked = static fn (Closure $work): mixed =>
	$isControl ? Cache::lock('order:7', 30)->block(2, $work) : (new Fenced('order:7'))->run($work);
$once = static fn (): mixed => $isControl
	? DB::transaction(Order::settle(...))
	: Fenced::once('payment:' . uniqid(), Order::settle(...));
$route = static function (Closure $work) use ($isControl, $locked): Closure {
	Route::post('/', $isControl ? static fn () => $locked($work) : $work)
		->middleware($isControl ? [] : [FencedRoute::class . ':order:7']);
	$kernel = app(HttpKernel::class);
	return static fn () =>
		$kernel->handle(Request::create('/', 'POST'))->isOk() ?: throw new RuntimeException('Not OK');
};
if (getenv('BENCH_COLD')) {
	$writes = static fn (Closure $work): Closure =>
		static fn (): mixed => $isControl ? $locked($work) : Fenced::writes('order:7')->run($work);
	$meter->serve([
		'`Fenced::writes()->run()`' => $writes(Order::addCent(...)),
		'a locked route' => $route(Order::addCent(...)),
		'`run()` with an eager load and `sum()`' => $writes(static fn () => DB::transaction(Order::settle(...))),
	]);
}
$post = $route(Order::settle(...));
$job = static function (Closure $fenced, string $queue = 'database') use ($meter, $isControl): array {
	// The backlog's delay is long enough for any run, and must be within that of this job.
	$lock = $isControl ? new WithoutOverlapping('7') : $fenced()->releaseAfter(1, 50_000);
	$copies = static fn (int $count): array => array_fill(0, $count, new Settle(Order::query()->findOrFail(7), $lock));
	return $meter->worker(
		static fn () => workOneJob($queue),
		static fn (int $count): mixed => app('queue')->connection($queue)->bulk($copies($count)),
	);
};

Count::$lock = $isControl ? WithoutOverlapping::class : Fenced::class;
$count = static fn (int $reads, int $writes): array =>
	$meter->worker(static fn () => dispatch_sync(new Count($reads, $writes)));
// The job holds the models as a queue does, so that only Laravel's restoring and our reload count.
$carry = static fn (int $size): mixed =>
	dispatch_sync(new Count(models: new ModelIdentifier(Entry::class, range(1, $size), [], 'main')));

$short = $meter->worker(static fn () => $locked(loadItems(...)));
$long = $meter->worker(static fn () => $locked(static fn () => array_map(loadItems(...), [1, 2])));
$synchronous = $count(1, 1);
echo json_encode([
	'a job' => $job(static fn () => new Fenced('order:7')),
	'a job with `writes()`' => $job(static fn () => Fenced::writes('order:7')),
	'a job with `writes()` on the Redis queue' => $job(static fn () => Fenced::writes('order:7'), 'redis'),
	'a synchronous job with one read and one write' => $synchronous,
	'a further read' => perQuery($synchronous, $count(21, 1)),
	'a further write' => perQuery($synchronous, $count(1, 21)),
	'a synchronous job with 20,000 models' => $meter->large($carry, Database::ENTRIES),
	'a route' => $meter->request($post),
	'`run()`' => $meter->request(static fn () => $locked(Order::settle(...))),
	'`once()` in `run()`' => $meter->request(static fn () => $locked($once)),
	'a query with a new list of IDs' => perQuery($short, $long),
]);
