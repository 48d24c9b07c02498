<?php
declare(strict_types=1);

// For bench/unique_jobs. Without arguments it runs itself under callgrind, once for each driver, and compares.

namespace RedisLock\Bench\UniqueJobs;

use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Redis;
use RedisLock\Laravel\RedisLockServiceProvider;
use RuntimeException;

require getenv('BENCH_VENDOR') . '/autoload.php';

const FEW = 2_000;
const MANY = 20_000;
const ENDS = ['commit', 'rollBack'];
const MAX_GROWTH = 11;
const MAX_RATIO = 1.6;

final class Index implements ShouldBeUnique, ShouldQueue
{
	use Queueable;

	public function __construct(public int $uniqueId)
	{
	}
}

function import(int $jobs, string $end): void
{
	DB::beginTransaction();
	for ($id = 1; $id <= $jobs; $id++) {
		Index::dispatch($id)->afterCommit();
	}
	DB::$end();
	// A job that is only freed now may still release its lock.
	gc_collect_cycles();
	if (Queue::size() !== ($end === 'commit' ? $jobs : 0)) {
		throw new RuntimeException("After $end(), the queue has the wrong number of jobs");
	}
	Redis::connection()->command('flushall');
}

function work(string $driver): void
{
	mkdir(($base = getenv('BENCH_FOLDER') . '/' . getmypid()) . '/bootstrap/cache', recursive: true);
	$providers = $driver === 'redislock' ? [RedisLockServiceProvider::class] : [];
	$app = Application::configure($base)->withProviders($providers, false)->withExceptions()->create();
	$app->make(Kernel::class)->bootstrap();
	config([
		'cache.default' => 'redis',
		'cache.stores.redis.driver' => $driver,
		'database.redis.default.port' => getenv('TEST_REDIS_PORT'),
		'database.redis.cache.port' => getenv('TEST_REDIS_PORT'),
		'database.default' => 'sqlite',
		'database.connections.sqlite.database' => ':memory:',
		'queue.default' => 'redis',
	]);
	// Callgrind writes a count at each getppid(). The first import of each kind warms up.
	foreach (ENDS as $end) {
		foreach ([3, FEW, MANY] as $jobs) {
			import($jobs, $end);
			// @phpstan-ignore function.resultUnused
			posix_getppid();
		}
	}
}

/** @return array<string, list<float>> for each end of the transaction, the instructions of FEW and of MANY jobs */
function measure(string $driver): array
{
	$file = getenv('BENCH_FOLDER') . "/$driver";
	$command = [
		'valgrind', '-q', '--tool=callgrind', '--smc-check=all-non-file', '--dump-before=getppid',
		"--callgrind-out-file=$file", ...explode("\n", trim((string) getenv('BENCH_PHP'))),
		'-d', 'redislock.timeout=30', '-d', 'memory_limit=-1', __FILE__, $driver,
	];
	passthru(implode(' ', array_map(escapeshellarg(...), $command)), $status);
	$counts = [];
	foreach (ENDS as $index => $end) {
		foreach ([3 * $index + 2, 3 * $index + 3] as $phase) {
			$profile = $status === 0 ? (string) file_get_contents("$file.$phase") : '';
			if (preg_match('/^totals: (\d+)/m', $profile, $match) !== 1) {
				throw new RuntimeException("The driver $driver was not measured");
			}
			$counts[$end][] = (float) $match[1];
		}
	}
	return $counts;
}

if (isset($_SERVER['argv'][1])) {
	work($_SERVER['argv'][1]);
	exit(0);
}
$control = measure('redis');
$isOver = false;
$rows = '';
foreach (measure('redislock') as $end => [$few, $many]) {
	$ratio = $many / $control[$end][1];
	$isOver = $isOver || $many / $few > MAX_GROWTH || ($end === 'commit' && $ratio > MAX_RATIO);
	$rows .= sprintf("| `%s()` | %.1f billion | %.1f × | %.2f × |\n", $end, $many / 1e9, $many / $few, $ratio);
}
echo "| the transaction ends with | instructions for 20,000 jobs | relative to 2,000 jobs | relative to Laravel's ",
	"driver |\n|---|---|---|---|\n$rows";
exit((int) $isOver);
