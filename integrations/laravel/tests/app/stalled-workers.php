<?php

// For StallTest: php stalled-workers.php PORT. Forks one process for each use of a lock, driver and moment of the
// stall. Each says "ready" at its moment, and goes on once the test has stalled the server on PORT.

declare(strict_types=1);

use App\Channel;
use App\Jobs\ScriptedJob;
use App\Jobs\UniqueScriptedJob;
use Illuminate\Console\Command;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Contracts\Console\Isolatable;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use RedisLock\Laravel\Fenced;

require __DIR__ . '/vendor/autoload.php';
(require __DIR__ . '/bootstrap/app.php')->make(Kernel::class)->bootstrap();
config([
	'database.redis.stalled' => ['host' => '127.0.0.1', 'port' => (int) $argv[1], 'database' => 1],
	'cache.stores.stock.lock_connection' => 'stalled',
	'cache.stores.redislock.lock_connection' => 'stalled',
	'queue.failed.driver' => 'null',
]);
// Once for all processes.
Artisan::all();

$run = static function (object $job): void {
	dispatch($job);
	Artisan::call('queue:work', ['--stop-when-empty' => true, '--sleep' => 0, '--tries' => 3, '--timeout' => 0]);
};
$byHand = static function (object $lock, Closure $work, Closure $end): void {
	if (!$lock->get()) {
		throw new LogicException('not acquired');
	}
	$work();
	if ($end($lock) === false) {
		throw new LogicException('not released');
	}
};
$uses = [
	'get' => fn ($work) => Cache::lock('a', 100)->get($work),
	'block' => fn ($work) => Cache::lock('a', 100)->block(1, $work),
	'release' => fn ($work) => $byHand(Cache::lock('a', 100), $work, fn ($lock) => $lock->release()),
	'forceRelease' => fn ($work) => $byHand(Cache::lock('a', 100), $work, fn ($lock) => $lock->forceRelease()),
	'given owner' => fn ($work) =>
		$byHand(Cache::lock('a', 100, 'me'), $work, fn () => Cache::restoreLock('a', 'me')->release()),
	'early owner' => fn ($work) => $byHand(
		tap(Cache::lock('a', 100))->owner(),
		$work,
		fn ($lock) => $lock->isOwnedByCurrentProcess() && $lock->release(),
	),
	'WithoutOverlapping' => fn ($work) => $run(new ScriptedJob($work, [new WithoutOverlapping('a')])),
	'own prefix' => fn ($work) => $run(new ScriptedJob($work, [(new WithoutOverlapping('a'))->withPrefix('b')])),
	'unique' => fn ($work) => $run(new UniqueScriptedJob($work, [])),
	'Fenced' => fn ($work) => $run(new ScriptedJob($work, [
		config('cache.default') === 'stock' ? new WithoutOverlapping('a') : new Fenced('a'),
	])),
	'scheduler' => function ($work) {
		app(Schedule::class)->useCache(config('cache.default'))->call($work)->name('a')->withoutOverlapping();
		Artisan::call('schedule:run');
	},
	'isolated' => function ($work) {
		Artisan::registerCommand(new class ($work) extends Command implements Isolatable {
			protected $signature = 'alone';

			public function __construct(private Closure $work)
			{
				parent::__construct();
			}

			public function handle(): void
			{
				($this->work)();
			}
		});
		Artisan::call('alone', ['--isolated' => true]);
	},
];
if (class_exists(Illuminate\Cache\Limiters\ConcurrencyLimiter::class)) {
	$uses['funnel'] = fn ($work) => Cache::funnel('a')->limit(1)->releaseAfter(100)->block(1)->then($work);
	$uses['memo'] = fn ($work) => Cache::memo()->funnel('a')->limit(1)->releaseAfter(100)->block(1)->then($work);
}

function take_part(string $case, Closure $use, string $store, string $moment): void
{
	config([
		'cache.default' => $store,
		'cache.prefix' => "$case:",
		'queue.connections.redis.queue' => getenv('TEST_QUEUE') . md5($case),
	]);
	Cache::forgetDriver(['stock', 'redislock']);
	app()->forgetInstance('cache.store');
	$runs = 0;
	$problems = [];
	app(ExceptionHandler::class)->reportable(function (Throwable $problem) use (&$problems) {
		$problems[] = $problem->getMessage();
	});
	$reach = function (string $now, string $until) use ($moment) {
		if ($now === $moment) {
			Channel::say('ready');
			Channel::await($until);
		}
	};
	rescue(function () use ($use, $reach, &$runs) {
		$reach('unconnected', 'stalled');
		Cache::lock('earlier', 100)->get(fn () => null);
		$reach('before', 'stalled');
		$use(function () use ($reach, &$runs) {
			if (++$runs === 1) {
				$reach('during', 'continued');
				$reach('after', 'stalled');
			}
		});
	});
	Channel::say('done', ['case' => $case, 'runs' => $runs, 'problems' => $problems]);
}

$cases = [];
foreach ($uses as $name => $use) {
	foreach (['stock', 'redislock'] as $store) {
		foreach ([...($name === 'get' ? ['unconnected'] : []), 'before', 'during', 'after'] as $moment) {
			$cases[] = ["$store, $name, $moment", $use, $store, $moment];
		}
	}
}
Channel::say('cases', ['count' => count($cases)]);
app('redis')->purge('test');
foreach ($cases as $case) {
	if (pcntl_fork() === 0) {
		take_part(...$case);
		exit;
	}
}
while (pcntl_wait($status) > 0) {
	continue;
}
