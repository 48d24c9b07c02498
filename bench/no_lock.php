<?php
declare(strict_types=1);

// For bench/no_lock. Without arguments it runs itself under callgrind, once for each column, and compares.

namespace RedisLock\Bench;

use Closure;
use Illuminate\Contracts\Bus\Dispatcher;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Http\Kernel as HttpKernel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\HasMany;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Http\Request;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Route;
use RedisLock\Laravel\RedisLockServiceProvider;
use RedisLock\Pdo\Schema;
use ReflectionMethod;
use RuntimeException;

$loader = require getenv('BENCH_VENDOR') . '/autoload.php';

const WARM_UPS = 3;
const ROUNDS = 50;
const MODELS = 20_000;
const UNLOCKED = [
	'a request' => 1.02,
	'a query' => 1.02,
	"a worker's job with a model, a read and a write" => 1.02,
	'the same job on the sync queue' => 1.02,
	'an empty job on the sync queue' => 1.02,
	'an empty dispatchNow()' => 1.02,
	'the same with middleware()' => 1.08,
];
const MEMORY = ['a job with 5,000 models and a nested relation' => 1.15];
const MEMORY_COLUMNS = ['Laravel alone', 'with the package'];

final class Line extends Model
{
	/** @return HasMany<self, $this> */
	public function parts(): HasMany
	{
		return $this->hasMany(self::class, 'cents');
	}
}

final class Order extends Model
{
	/** @var string */
	protected $table = 'lines';

	/** @var list<string> */
	protected $with = ['lines.parts'];

	/** @return HasMany<Line, $this> */
	public function lines(): HasMany
	{
		return $this->hasMany(Line::class, 'cents');
	}
}

class Job implements ShouldQueue
{
	use Queueable;

	public function __construct(public int $reads = 0, public int $writes = 0, public mixed $models = null)
	{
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

final class JobWithMiddleware extends Job
{
	/** @return list<object> */
	public function middleware(): array
	{
		return [];
	}
}

function boot(bool $hasPackage): void
{
	mkdir(($base = getenv('BENCH_FOLDER') . '/' . getmypid()) . '/bootstrap/cache', recursive: true);
	$providers = $hasPackage ? [RedisLockServiceProvider::class] : [];
	$app = Application::configure($base)->withProviders($providers, false)->withExceptions()->create();
	$app->make(Kernel::class)->bootstrap();
	parse_str(strtr(substr((string) getenv('REDISLOCK_PGSQL_DSN'), strlen('pgsql:')), ';', '&'), $dsn);
	config([
		'cache.default' => 'redis',
		'cache.stores.redis.driver' => $hasPackage ? 'redislock' : 'redis',
		'database.redis.default.port' => getenv('TEST_REDIS_PORT'),
		'database.redis.cache.port' => getenv('TEST_REDIS_PORT'),
		'database.default' => 'main',
		'database.connections.main' =>
			['driver' => 'pgsql', 'host' => $dsn['host'], 'username' => $dsn['user'], 'database' => $dsn['dbname']],
		'queue.default' => 'sync',
	]);
	DB::unprepared('DROP TABLE IF EXISTS counters, lines; CREATE TABLE counters AS SELECT 1 AS id, 0 AS n; '
		. 'CREATE TABLE lines AS SELECT id, id AS cents, md5(id::text) AS name, now() AS created_at, '
		. 'now() AS updated_at FROM generate_series(1, ' . MODELS . ') AS id');
	Schema::create(DB::getPdo());
}

/** Returns the instructions of one call. Callgrind writes its count to a new file at each getppid(). */
function instructions(Closure $work): float
{
	static $files = 0;
	foreach ([WARM_UPS, ROUNDS] as $calls) {
		for ($done = 0; $done < $calls; $done++) {
			$work();
		}
		// @phpstan-ignore function.resultUnused
		posix_getppid();
		$files++;
	}
	$profile = (string) file_get_contents(getenv('BENCH_FOLDER') . '/callgrind.' . getmypid() . ".$files");
	return preg_match('/^totals: (\d+)/m', $profile, $match) === 1
		? (int) $match[1] / ROUNDS
		: throw new RuntimeException('callgrind has not counted');
}

/** @return list<float> in the order of MEMORY */
function memory(): array
{
	$carrying = static fn (int $count): string =>
		payloadOf(new Job(models: Order::query()->limit($count)->get()));
	peakMemory($carrying(2));
	$payload = $carrying(5_000);
	gc_collect_cycles();
	return [peakMemory($payload)];
}

function payloadOf(Job $job): string
{
	$queue = Queue::connection();
	return (new ReflectionMethod($queue, 'createPayload'))->invoke($queue, $job, '');
}

/** Runs a job, and returns the bytes that it has needed. */
function peakMemory(string $payload): int
{
	memory_reset_peak_usage();
	$before = memory_get_usage();
	(new SyncJob(app(), $payload, 'sync', 'sync'))->fire();
	return memory_get_peak_usage() - $before;
}

/** @return list<float> in the order of UNLOCKED */
function unlocked(): array
{
	Route::get('/', static fn (): string => 'ok');
	$line = Line::query()->firstOrFail();
	$kernel = app(HttpKernel::class);
	$bus = app(Dispatcher::class);
	Queue::connection('redis')->bulk(array_fill(0, WARM_UPS + ROUNDS, new Job(1, 1, $line)));
	return [
		instructions(static fn () => $kernel->handle(Request::create('/'))->isOk() ?: throw new RuntimeException()),
		instructions(static fn () => DB::table('counters')->where('id', 1)->first()),
		instructions(static fn () => app('queue.worker')->runNextJob('redis', 'default', new WorkerOptions(sleep: 0))),
		instructions(static fn () => $bus->dispatch(new Job(1, 1, $line))),
		instructions(static fn () => $bus->dispatch(new Job())),
		instructions(static fn () => $bus->dispatchNow(new Job())),
		instructions(static fn () => $bus->dispatchNow(new JobWithMiddleware())),
	];
}

/** @return list<float> */
function measure(string $column): array
{
	$callgrind = in_array($column, MEMORY_COLUMNS, true) ? [] : [
		'valgrind', '-q', '--tool=callgrind', '--smc-check=all-non-file', '--dump-before=getppid',
		'--callgrind-out-file=' . getenv('BENCH_FOLDER') . '/callgrind.%p',
	];
	$php = explode("\n", trim((string) getenv('BENCH_PHP')));
	if ($column === 'last release') {
		// Its packages may refuse this tree's extension.
		$php = str_replace(getenv('BENCH_FOLDER') . '/redislock.so', getenv('BENCH_RELEASE') . '/redislock.so', $php);
	}
	$command = [
		...$callgrind,
		...$php,
		// Code from the file cache runs at another speed than code that has just been compiled.
		'-d', 'opcache.file_cache=', '-d', 'opcache.file_cache_only=0', '-d', 'opcache.file_update_protection=0',
		'-d', 'redislock.timeout=30', __FILE__, $column,
	];
	$output = exec(implode(' ', array_map(escapeshellarg(...), $command)), result_code: $status);
	return ($status === 0 ? json_decode((string) $output) : null) ?? throw new RuntimeException("$column: $output");
}

/**
 * @param array<string, float> $bars
 * @return bool whether all ratios are within their bars
 */
function compare(string $title, array $bars, string $controlName, string $ourName): bool
{
	$control = measure($controlName);
	$ours = measure($ourName);
	$isWithin = true;
	echo "\n| $title | $controlName | $ourName | ratio | at most |\n|---|---|---|---|---|\n";
	foreach (array_keys($bars) as $row => $what) {
		$ratio = $ours[$row] / $control[$row];
		$isWithin = $isWithin && $ratio <= $bars[$what];
		printf("| %s | %d | %d | %.3f | %s |\n", $what, $control[$row], $ours[$row], $ratio, $bars[$what]);
	}
	return $isWithin;
}

$column = $_SERVER['argv'][1] ?? null;
if ($column === null) {
	$isUnnoticed = compare('instructions without a lock', UNLOCKED, 'last release', 'this tree');
	$isSmall = compare('bytes without a lock', MEMORY, ...MEMORY_COLUMNS);
	exit($isUnnoticed && $isSmall ? 0 : 1);
}
if ($column === 'last release') {
	foreach (glob(getenv('BENCH_RELEASE') . '/integrations/*/src') ?: [] as $folder) {
		$loader->setPsr4('RedisLock\\' . ucfirst(basename(dirname($folder))) . '\\', $folder);
	}
}
boot(hasPackage: $column !== 'Laravel alone');
echo json_encode(in_array($column, MEMORY_COLUMNS, true) ? memory() : unlocked());
