<?php

declare(strict_types=1);

// The Laravel application of bench/contention; see contention_scenarios.php.

namespace RedisLock\Bench\Contention;

use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\RedisLockServiceProvider;
use RedisLock\Pdo\Schema;
use RuntimeException;

require getenv('BENCH_LARAVEL_VENDOR') . '/autoload.php';
require __DIR__ . '/contention_scenarios.php';

function is_fenced(): bool
{
	return form() !== 'return';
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

	public float $sent;

	public function __construct(public string $kind, public float $seconds, public ?Account $account = null)
	{
		$this->sent = microtime(true);
	}

	/** @return list<object> */
	public function middleware(): array
	{
		$name = 'account:' . ($this->account?->getKey() ?? 1);
		return match (true) {
			$this->kind === 'unrelated' => [],
			form() === 'wake' => [Fenced::writes($name)],
			form() === 'wait' => [Fenced::writes($name)->waitFor(50)],
			default => [new WithoutOverlapping($name, 0, 300)],
		};
	}

	public function handle(): void
	{
		$account = $this->account;
		if ($account === null) {
			usleep((int) ($this->seconds * 1e6));
		} elseif (is_fenced()) {
			Fenced::once((string) $this->job?->uuid(), fn () => $this->withdraw($account));
		} else {
			$this->withdraw($account);
		}
		record($this->kind, $this->sent, $this->attempts());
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
	$dsn = database();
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
		'queue.default' => $_SERVER['argv'][1],
		'queue.failed.driver' => 'null',
	]);
}

function work(): void
{
	Queue::before(static fn () => redis()->incr('deliveries'));
	await_start();
	Artisan::call('queue:work --sleep=0.1 --memory=1024 --max-time=200 --quiet');
}

/** @return array<string, int|float> */
function play(string $scenario): array
{
	redis()->flushAll();
	DB::unprepared('DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE TABLE audit (account int);
		CREATE TABLE accounts AS SELECT id, 0 AS cents FROM generate_series(1, 3) AS id;
		CREATE TABLE jobs (id bigserial PRIMARY KEY, queue text, payload text, attempts smallint, reserved_at int,
			available_at int, created_at int); CREATE INDEX ON jobs (queue)');
	Schema::create(DB::getPdo());
	if ($scenario !== 'withdrawals') {
		return play_burst($scenario, static fn (string $kind, float $seconds) => Queue::push(new Job($kind, $seconds)));
	}
	$accounts = Account::all();
	mt_srand(1);
	array_map(static fn () => Queue::push(new Job('contended', 0.002, $accounts[mt_rand(0, 2)])), range(1, 1500));
	$start = start_workers(4);
	await(static fn (): bool => redis()->lLen('contended') >= 1500);
	if (is_fenced() && (int) DB::table('accounts')->sum('cents') !== -1500) {
		throw new RuntimeException('The balances are wrong');
	}
	return result(1500, $start);
}

boot();
if ($_SERVER['argv'][3] === 'work') {
	work();
} else {
	echo json_encode(play($_SERVER['argv'][3]));
}
