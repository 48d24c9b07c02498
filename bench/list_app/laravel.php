<?php

declare(strict_types=1);

// Laravel's job, route and run(). Each loads its wallets with one query, and changes them with another.

namespace RedisLock\Bench\Lists;

use Closure;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Http\Kernel as HttpKernel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Http\Request;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Route;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\RedisLockServiceProvider;

require getenv('TEST_LARAVEL_VENDOR') . '/autoload.php';
require __DIR__ . '/serve.php';

final class Wallet extends Model
{
	/** @var bool */
	public $timestamps = false;

	/** @param non-empty-list<int> $ids */
	public static function credit(string $column, array $ids): void
	{
		DB::transaction(static function () use ($column, $ids): void {
			$wallets = self::query()->whereKey($ids)->orderBy('id');
			($column === 'rows' ? $wallets->lockForUpdate() : $wallets)->get();
			self::query()->whereKey($ids)->increment('cents');
		});
	}
}

final class Credit implements ShouldQueue
{
	use Queueable;

	/** @param non-empty-list<int> $ids */
	public function __construct(public string $column, public array $ids)
	{
	}

	/** @return list<object> */
	public function middleware(): array
	{
		$stock = static fn (string $name): object => (new WithoutOverlapping($name))->shared()->expireAfter(30);
		return match ($this->column) {
			'ours' => [Fenced::writes(names($this->ids))],
			'nested' => array_map($stock, names($this->ids)),
			default => [],
		};
	}

	public function handle(): void
	{
		Wallet::credit($this->column, $this->ids);
	}
}

/**
 * @param non-empty-list<int> $ids
 * @return Closure(): mixed the work, inside Laravel's own locks if the column has them
 */
function nested_work(string $column, array $ids): Closure
{
	$work = static fn () => Wallet::credit($column, $ids);
	foreach ($column === 'nested' ? array_reverse(names($ids)) : [] as $name) {
		$work = static fn (): mixed => Cache::lock($name, 30)->block(2, $work);
	}
	return $work;
}

mkdir(($base = getenv('TEST_WORK') . '/' . getmypid()) . '/bootstrap/cache', recursive: true);
$app = Application::configure($base)->withProviders(is_ours() ? [RedisLockServiceProvider::class] : [], false)
	->withMiddleware()->withExceptions()->create();
$app->make(Kernel::class)->bootstrap();
$redis = ['host' => '127.0.0.1', 'port' => getenv('TEST_LOCK_PORT')];
config([
	'logging.default' => 'stderr',
	'cache.default' => 'redis',
	'cache.stores.redis.driver' => is_ours() ? 'redislock' : 'redis',
	'database.redis' => ['client' => 'phpredis', 'default' => $redis, 'cache' => $redis],
	'database.default' => 'main',
	'database.connections.main' => json_decode((string) getenv('TEST_DATABASE'), true),
	'queue.default' => 'redis',
]);

serve([
	'a Laravel job' => static function (string $column, array $ids): Closure {
		Queue::push(new Credit($column, $ids));
		return static fn () => app('queue.worker')->runNextJob('redis', 'default', new WorkerOptions(sleep: 0));
	},
	'a Laravel route' => static function (string $column, array $ids): Closure {
		$path = "/$column/" . count($ids);
		Route::post($path, nested_work($column, $ids))->middleware(is_ours() ? [FencedRoute::using(names($ids))] : []);
		return static fn () => app(HttpKernel::class)->handle(Request::create($path, 'POST'));
	},
	"Laravel's `run()`" => static fn (string $column, array $ids): Closure => is_ours()
		? static fn (): mixed => Fenced::writes(names($ids))->run(nested_work($column, $ids))
		: nested_work($column, $ids),
]);
