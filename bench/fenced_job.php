<?php
declare(strict_types=1);

// For bench/fenced_job. Without arguments it runs itself under callgrind, once for each middleware, and compares.

namespace RedisLock\Bench;

use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\RedisLockServiceProvider;
use RedisLock\Pdo\Schema;
use RuntimeException;

require getenv('BENCH_VENDOR') . '/autoload.php';

const ROUNDS = 100;
const BARS = ['a job with one read and one write' => 1.85, 'a further read' => 1.25, 'a further write' => 1.4];

final class Job implements ShouldQueue
{
	use Queueable;

	public function __construct(public bool $isFenced, public int $reads, public int $writes)
	{
	}

	/** @return list<object> */
	public function middleware(): array
	{
		return [($this->isFenced ? (new Fenced('a'))->fenceWrites() : new WithoutOverlapping('a'))->expireAfter(300)];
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

function work(bool $isFenced): void
{
	mkdir(($base = getenv('BENCH_FOLDER') . '/' . getmypid()) . '/bootstrap/cache', recursive: true);
	$providers = $isFenced ? [RedisLockServiceProvider::class] : [];
	$app = Application::configure($base)->withProviders($providers, false)->withExceptions()->create();
	$app->make(Kernel::class)->bootstrap();
	parse_str(strtr(substr((string) getenv('REDISLOCK_PGSQL_DSN'), strlen('pgsql:')), ';', '&'), $dsn);
	config([
		'cache.default' => 'redis',
		'cache.stores.redis.driver' => $isFenced ? 'redislock' : 'redis',
		'database.redis.default.port' => getenv('TEST_REDIS_PORT'),
		'database.redis.cache.port' => getenv('TEST_REDIS_PORT'),
		'database.default' => 'main',
		'database.connections.main' =>
			['driver' => 'pgsql', 'host' => $dsn['host'], 'username' => $dsn['user'], 'database' => $dsn['dbname']],
		'queue.default' => 'sync',
	]);
	DB::unprepared('DROP TABLE IF EXISTS counters; CREATE TABLE counters AS SELECT 1 AS id, 0 AS n');
	Schema::create(DB::getPdo());
	// Callgrind writes a count at each getppid(). The first phase warms up, and the second is the job alone.
	foreach ([[3, 1, 1], [ROUNDS, 1, 1], [1, 1 + ROUNDS, 1], [1, 1, 1 + ROUNDS]] as [$jobs, $reads, $writes]) {
		for ($done = 0; $done < $jobs; $done++) {
			dispatch(new Job($isFenced, $reads, $writes));
		}
		// @phpstan-ignore function.resultUnused
		posix_getppid();
	}
}

/** @return list<float> instructions, in the order of BARS */
function measure(string $middleware): array
{
	$file = getenv('BENCH_FOLDER') . "/$middleware";
	$command = [
		'valgrind', '-q', '--tool=callgrind', '--smc-check=all-non-file', '--dump-before=getppid',
		"--callgrind-out-file=$file", ...explode("\n", trim((string) getenv('BENCH_PHP'))),
		'-d', 'redislock.timeout=30', __FILE__, $middleware,
	];
	passthru(implode(' ', array_map(escapeshellarg(...), $command)), $status);
	$counts = [];
	foreach ([2, 3, 4] as $phase) {
		$profile = $status === 0 ? (string) file_get_contents("$file.$phase") : '';
		if (preg_match('/^totals: (\d+)/m', $profile, $match) !== 1) {
			throw new RuntimeException("$middleware was not measured");
		}
		$counts[] = (float) $match[1];
	}
	$job = $counts[0] / ROUNDS;
	return [$job, ($counts[1] - $job) / ROUNDS, ($counts[2] - $job) / ROUNDS];
}

if (isset($_SERVER['argv'][1])) {
	work($_SERVER['argv'][1] === 'fenceWrites');
	exit(0);
}
$control = measure('WithoutOverlapping');
$fenced = measure('fenceWrites');
$isOver = false;
echo "| instructions | WithoutOverlapping | fenceWrites | ratio | at most |\n|---|---|---|---|---|\n";
foreach (array_keys(BARS) as $row => $what) {
	$ratio = $fenced[$row] / $control[$row];
	$isOver = $isOver || $ratio > BARS[$what];
	printf("| %s | %d | %d | %.2f | %s |\n", $what, $control[$row], $fenced[$row], $ratio, BARS[$what]);
}
exit((int) $isOver);
