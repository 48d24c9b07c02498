<?php

declare(strict_types=1);

// For bench/contention.php: FORM SCENARIO plays one scenario and prints its result. FORM work is one of its workers.

namespace RedisLock\Bench\Contention;

use Closure;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Redis as RedisFacade;
use Redis;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\RedisLockServiceProvider;
use RedisLock\Pdo\Schema;
use RuntimeException;

$loader = require getenv('BENCH_VENDOR') . '/autoload.php';

/** Seconds after which the jobs of releaseAfter(1) are counted, and not awaited. */
const CUT_OFF = 12;

function form(): string
{
	return $_SERVER['argv'][1];
}

function redis(): Redis
{
	return RedisFacade::connection()->client();
}

function is_fenced(): bool
{
	return form() === 'old' || form() === 'new';
}

/** @property int $cents */
final class Account extends Model
{
	public $timestamps = false;
}

final class Job implements ShouldQueue
{
	use Queueable;

	/** No limit, so that every form gets to the end. */
	public int $tries = 0;

	public function __construct(public string $kind, public float $seconds, public ?Account $account = null)
	{
	}

	/** @return list<object> */
	public function middleware(): array
	{
		$name = 'account:' . ($this->account?->getKey() ?? 1);
		return match (true) {
			$this->kind === 'unrelated' => [],
			is_fenced() => [Fenced::writes($name)],
			default => [new WithoutOverlapping($name, form() === 'delayed' ? 1 : 0, 300)],
		};
	}

	public function handle(): void
	{
		if ($this->kind === 'holder') {
			redis()->incr('holding');
		}
		if ($this->account === null) {
			usleep((int) ($this->seconds * 1e6));
		} elseif (is_fenced()) {
			Fenced::once((string) $this->job?->uuid(), fn () => $this->withdraw($this->account));
		} else {
			$this->withdraw($this->account);
		}
		redis()->rPush($this->kind, json_encode([microtime(true), $this->attempts()]));
	}

	private function withdraw(Account $account): void
	{
		$account->cents -= 1;
		usleep((int) ($this->seconds * 1e6));
		$account->save();
		DB::table('audit')->insert(['account' => $account->getKey()]);
	}
}

function boot(): void
{
	mkdir(($base = getenv('BENCH_FOLDER') . '/' . getmypid()) . '/bootstrap/cache', recursive: true);
	$providers = is_fenced() ? [RedisLockServiceProvider::class] : [];
	$app = Application::configure($base)->withProviders($providers, false)->withExceptions()->create();
	$app->make(Kernel::class)->bootstrap();
	parse_str(strtr(substr((string) getenv('REDISLOCK_PGSQL_DSN'), strlen('pgsql:')), ';', '&'), $dsn);
	config([
		'logging.default' => 'stderr',
		'logging.channels.stderr.level' => 'error',
		'cache.default' => 'redis',
		'cache.stores.redis.driver' => is_fenced() ? 'redislock' : 'redis',
		'database.redis.default.port' => getenv('TEST_REDIS_PORT'),
		'database.redis.cache.port' => getenv('TEST_REDIS_PORT'),
		'database.default' => 'main',
		'database.connections.main' =>
			['driver' => 'pgsql', 'host' => $dsn['host'], 'username' => $dsn['user'], 'database' => $dsn['dbname']],
		'queue.default' => getenv('BENCH_QUEUE'),
		'queue.failed.driver' => 'null',
	]);
}

function work(): void
{
	Queue::before(static fn () => redis()->incr('deliveries'));
	redis()->incr('ready');
	redis()->blPop(['start'], 50);
	Artisan::call('queue:work --sleep=0.1 --memory=1024 --max-time=200 --quiet');
}

/** @param Closure(): bool $condition */
function await(Closure $condition): void
{
	for ($end = time() + 150; !$condition(); usleep(50_000)) {
		if (time() > $end) {
			throw new RuntimeException('The jobs do not get done');
		}
	}
}

/** @return float when they began to take jobs */
function start_workers(int $count): float
{
	$command = [...explode("\n", trim((string) getenv('BENCH_PHP'))), __FILE__, form(), 'work'];
	for ($started = 0; $started < $count; $started++) {
		$worker = proc_open($command, [], $pipes) ?: throw new RuntimeException('A worker does not start');
		register_shutdown_function(static function () use ($worker): void {
			proc_terminate($worker, SIGKILL);
			proc_close($worker);
		});
	}
	await(static fn (): bool => (int) redis()->get('ready') === $count);
	$start = microtime(true);
	redis()->rPush('start', ...range(1, $count));
	return $start;
}

/** @return array{seconds: float, done: int, retried: int, deliveries: int} */
function result(string $kind, int $count, float $start): array
{
	$end = form() === 'delayed' ? $start + CUT_OFF : INF;
	await(static fn (): bool => redis()->lLen($kind) >= $count || microtime(true) >= $end);
	$jobs = array_map(json_decode(...), (array) redis()->lRange($kind, 0, -1));
	return [
		'seconds' => count($jobs) < $count ? CUT_OFF : max([0, ...array_column($jobs, 0)]) - $start,
		'done' => count($jobs),
		'retried' => count(array_filter($jobs, static fn (array $job): bool => $job[1] > 1)),
		'deliveries' => (int) redis()->get('deliveries'),
	];
}

/** @return array<string, array<string, int|float>> */
function play(string $scenario): array
{
	redis()->flushAll();
	DB::unprepared('DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE TABLE audit (account int);
		CREATE TABLE accounts AS SELECT id, 0 AS cents FROM generate_series(1, 3) AS id;
		CREATE TABLE jobs (id bigserial PRIMARY KEY, queue text, payload text, attempts smallint, reserved_at int,
			available_at int, created_at int); CREATE INDEX ON jobs (queue)');
	Schema::create(DB::getPdo());
	if ($scenario === 'withdrawals') {
		$accounts = Account::all();
		mt_srand(1);
		array_map(static fn () => Queue::push(new Job('contended', 0.002, $accounts[mt_rand(0, 2)])), range(1, 1500));
		$result = result('contended', 1500, start_workers(4));
		if (is_fenced() && (int) DB::table('accounts')->sum('cents') !== -1500) {
			throw new RuntimeException('The balances are wrong');
		}
		return ['contended' => $result];
	}
	start_workers(3);
	if ($scenario === 'long') {
		Queue::push(new Job('holder', 55));
		await(static fn (): bool => (bool) redis()->get('holding'));
	}
	$start = microtime(true);
	array_map(static fn () => Queue::push(new Job('contended', 0.1)), range(1, $scenario === 'long' ? 16 : 60));
	Queue::push(new Job('unrelated', 0));
	$unrelated = ['unrelated' => result('unrelated', 1, $start)];
	return $scenario === 'long' ? $unrelated : $unrelated + ['contended' => result('contended', 60, $start)];
}

if (form() === 'old') {
	foreach ($loader->getPrefixesPsr4() as $prefix => [$folder]) {
		$inRelease = preg_replace('~^.*/redislock/(?=(cli|laravel|pdo)/)~', '', $folder, 1, $isOurs);
		if ($isOurs) {
			$loader->setPsr4($prefix, getenv('BENCH_RELEASE') . "/integrations/$inRelease");
		}
	}
	$file = (string) realpath($loader->findFile(Fenced::class));
	$release = (string) realpath((string) getenv('BENCH_RELEASE'));
	if (phpversion('redislock') !== '1.3.0' || !str_starts_with($file, $release)) {
		throw new RuntimeException('This is not version 1.3.0');
	}
}
boot();
if ($_SERVER['argv'][2] === 'work') {
	work();
} else {
	echo json_encode(play($_SERVER['argv'][2]));
}
