<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival\NoLock;

use App\Jobs\ScriptedJob;
use Illuminate\Contracts\Console\Kernel as Console;
use Illuminate\Contracts\Http\Kernel as Web;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Bootstrap\LoadConfiguration;
use Illuminate\Http\Request;
use Illuminate\Queue\Queue;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Carbon;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Http;
use Illuminate\Support\Facades\Redis;
use Illuminate\Support\Str;
use PDO;
use Ramsey\Uuid\Uuid;
use RedisLock\Laravel\RedisLockServiceProvider;
use RedisLock\Laravel\Tests\NoRival\Locks;
use RedisLock\Laravel\Tests\NoRival\Order;
use RedisLock\Laravel\Tests\NoRival\Program;
use RedisLock\Laravel\Tests\NoRival\Steps;
use RedisLock\Laravel\Tests\NoRival\Tables;
use RedisLock\Tests\Support\NoLockComparison;
use Throwable;

/**
 * Runs programs without a lock, each in a new application. It needs a process of its own, because the package has
 * static state, and takes any process of PHPUnit for a test.
 */
final class Runner
{
	private PDO $observer;

	/** @param array<string, mixed> $settings */
	public function __construct(
		private readonly bool $hasPackage,
		private readonly array $settings,
		private readonly string $dsn,
		private readonly string $folder,
	) {
	}

	/** Writes each program's outcomes into a file that has its seed for a name. */
	public function run(int ...$seeds): void
	{
		$this->observer = new PDO($this->dsn);
		// Only boot() decides whether the application has the package.
		file_put_contents("$this->folder/packages.php", '<?php return [];');
		$_SERVER['APP_PACKAGES_CACHE'] = "$this->folder/packages.php";
		$_SERVER['APP_SERVICES_CACHE'] = "$this->folder/services.php";
		foreach ($seeds as $seed) {
			$outcomes = [];
			foreach (NoLockComparison::SIZES as $size) {
				$outcomes[$size] = $this->outcome(new Program($seed, takesLock: false), $size);
			}
			file_put_contents("$this->folder/$seed", json_encode($outcomes, JSON_THROW_ON_ERROR));
		}
	}

	/** @return array<string, list<string>> */
	private function outcome(Program $program, int $size): array
	{
		$app = $this->boot($program);
		$this->reset($size);
		$steps = self::steps();
		$recorder = new Recorder();
		Event::listen('*', $recorder->record(...));
		try {
			$answer = $steps->enter($program, self::post(...));
		} catch (Throwable $problem) {
			$answer = Recorder::describe($problem);
		}
		$options = new WorkerOptions(memory: 1024, sleep: 0, maxTries: 2, stopWhenEmpty: true);
		$app['queue.worker']->daemon('database', 'default', $options);
		$app->terminate();
		$calls = $recorder->calls;
		$data = [
			'answer' => [$answer, DB::transactionLevel()],
			'results' => $steps->results,
			'charges' => $steps->charges,
			'follow-ups' => $steps->followUps,
			...Tables::dump($this->observer),
			'ledger' => DB::connection('ledger')->table('counters')->pluck('n')->all(),
			'cache table' => DB::table('cache')->orderBy('key')->get(['key', 'value', 'expiration'])->all(),
			'Redis' => self::dumpRedis(),
		];
		array_map(DB::purge(...), array_keys(DB::getConnections()));
		return ['calls' => $calls] + array_map(static fn (array $list) => array_map(json_encode(...), $list), $data);
	}

	private function boot(Program $program): Application
	{
		Queue::createPayloadUsing(null);
		ScriptedJob::$scripts = [];
		$app = Application::configure(getcwd())
			->withProviders($this->hasPackage ? [RedisLockServiceProvider::class] : [], withBootstrapProviders: false)
			->withMiddleware(static fn () => null)
			->withExceptions()
			->create();
		$app->afterBootstrapping(LoadConfiguration::class, function (Application $app): void {
			$app['config']->set($this->settings);
			$app['env'] = $this->settings['app.env'];
		});
		$cache = new CacheSteps();
		$app->afterResolving('cache', static fn ($manager) => $cache->addDriver($manager, 'own'));
		// Some applications replace Laravel's driver, either after the package has seen the manager or before.
		match ($program->seed % 4) {
			0 => $app->booting(static fn () => $cache->addDriver($app['cache'], 'redis')),
			1 => $app->resolving('cache', static fn ($manager) => $cache->addDriver($manager, 'redis')),
			default => null,
		};
		$app->make(Console::class)->bootstrap();
		$isLoaded = $app->providerIsLoaded(RedisLockServiceProvider::class);
		throw_if($isLoaded !== $this->hasPackage, 'Only the control must be without the package');
		return $app;
	}

	private function reset(int $size): void
	{
		// Payloads and cache entries must be the same in both processes.
		Carbon::setTestNow('2026-01-01');
		$count = 0;
		Str::createUuidsUsing(static function () use (&$count) {
			return Uuid::fromInteger((string) ++$count);
		});
		Str::createRandomStringsUsing(static fn (int $length) => str_repeat('r', $length));
		Tables::reset($size);
		$this->observer->exec('DELETE FROM cache');
		$this->observer->exec('DELETE FROM job_batches');
		DB::connection('ledger')->table('counters')->update(['n' => 0]);
		Redis::enableEvents();
		Redis::connection('cache')->flushAll();
		Http::fake();
	}

	private static function steps(): Steps
	{
		$steps = new Steps(Locks::None, static fn () => null);
		foreach ([new CacheSteps(), new QueueSteps(), new TransactionSteps()] as $one) {
			$steps->performers += array_fill_keys([...$one::NAMES, ...$one::BLOCKS], $one->perform(...));
		}
		Order::updated($steps->updated(...));
		return $steps;
	}

	private static function post(string $path): array
	{
		$request = Request::create($path, 'POST', server: ['HTTP_ACCEPT' => 'application/json']);
		$response = app(Web::class)->handle($request);
		return [$response->getStatusCode(), $response->getContent()];
	}

	private static function dumpRedis(): array
	{
		$redis = Redis::connection('cache')->client();
		$keys = $redis->rawCommand('KEYS', '*');
		sort($keys);
		$describe = static fn (string $key): array =>
			[$key, bin2hex($redis->rawCommand('DUMP', $key)), $redis->rawCommand('TTL', $key) > 0];
		return array_map($describe, $keys);
	}
}
