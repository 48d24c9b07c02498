<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Support;

use App\Jobs\ScriptedJob;
use App\Jobs\UniqueJob;
use Closure;
use Illuminate\Bus\UniqueLock;
use Illuminate\Console\Command;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Contracts\Console\Isolatable;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Http\Kernel as HttpKernel;
use Illuminate\Http\Request;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Exceptions;
use Illuminate\Support\Facades\Route;
use RedisLock\Client;
use RedisLock\Laravel\Cache\Repository;
use RedisLock\Laravel\Fenced;

/** Each way in which an application takes a lock. A lock has no TTL of its own unless Laravel always gives it one. */
final class LockPaths
{
	public const TASKS = ['scheduler', 'isolated command', 'WithoutOverlapping'];

	public const JOBS = ['Fenced', 'Fenced::writes', 'sync queue'];

	/** @return list<string> */
	public static function all(): array
	{
		$funnel = method_exists(get_parent_class(Repository::class), 'funnel') ? ['funnel'] : [];
		return ['Cache::lock', ...self::JOBS, 'atMost', ...$funnel, 'unique job', ...self::TASKS, 'session', 'Client'];
	}

	/** Returns the result of $work, which runs under the lock. An exception comes through, however Laravel treats it. */
	public static function run(string|Fenced $path, Closure $work): mixed
	{
		$results = [];
		$inside = static function () use ($work, &$results): void {
			$results[] = $work();
		};
		Exceptions::fake()->throwOnReport();
		match ($path instanceof Fenced ? 'options' : $path) {
			'options' => self::queued($path, $inside),
			'Cache::lock' => Cache::lock('a')->get($inside),
			'Fenced' => self::queued(new Fenced('a'), $inside),
			'Fenced::writes' => self::queued(Fenced::writes('a'), $inside),
			'atMost' => self::queued((new Fenced('a'))->atMost(2), $inside),
			'sync queue' => dispatch_sync(new ScriptedJob($inside, [new Fenced('a')])),
			'WithoutOverlapping' => self::queued(new WithoutOverlapping('a'), $inside, inPayload: true),
			'funnel' => Cache::funnel('a')->limit(2)->releaseAfter(0)->block(0)->then($inside),
			'unique job' => self::unique($inside),
			'scheduler' => self::scheduled($inside),
			'isolated command' => self::isolated($inside),
			'session' => self::request($inside),
			'Client' => app(Client::class)->lock('a', 30.0)->synchronized($inside),
		};
		return $results === [] ? 'did not run' : $results[0];
	}

	/** Sends a job through the database queue, whose worker is this process. */
	public static function queued(object $middleware, Closure $work, bool $inPayload = false): void
	{
		$job = new ScriptedJob($work, $inPayload ? [] : [$middleware]);
		dispatch($job->through($inPayload ? [$middleware] : []));
		$queue = config('queue.connections.database.queue');
		app('queue.worker')->runNextJob('database', $queue, new WorkerOptions(sleep: 0));
	}

	private static function unique(Closure $work): void
	{
		[$lock, $job] = [new UniqueLock(Cache::store()), new UniqueJob('a')];
		$lock->acquire($job);
		$work();
		$lock->release($job);
	}

	private static function scheduled(Closure $work): void
	{
		app(Schedule::class)->call($work)->name('a')->withoutOverlapping();
		Artisan::call('schedule:run');
	}

	private static function isolated(Closure $work): void
	{
		$kernel = app(Kernel::class)->rerouteSymfonyCommandEvents();
		$kernel->setArtisan(null);
		$kernel->registerCommand(new class ($work) extends Command implements Isolatable {
			protected $signature = 'test:isolated';

			public function __construct(private readonly Closure $work)
			{
				parent::__construct();
			}

			public function handle(): void
			{
				($this->work)();
			}
		});
		$kernel->call('test:isolated', ['--isolated' => true]);
	}

	private static function request(Closure $work): void
	{
		config(['session.driver' => 'array']);
		Route::get('/', $work)->middleware(StartSession::class)->block(100, 0);
		app(HttpKernel::class)->handle(Request::create('/'));
	}
}
