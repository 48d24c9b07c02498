<?php

declare(strict_types=1);

// For bench/lists, which has checked the arguments: DATABASE ROUNDS SIZES [--write]

namespace RedisLock\Bench\Lists;

use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisServer;
use RuntimeException;
use Worker;

use function RedisLock\Bench\Withdrawals\machine;
use function RedisLock\Bench\Withdrawals\median;
use function RedisLock\Bench\Withdrawals\table;
use function RedisLock\Bench\Withdrawals\write_figures;

require getenv('TEST_LARAVEL_VENDOR') . '/autoload.php';
require __DIR__ . '/../../integrations/pdo/tests/Faults/load.php';
require_once __DIR__ . '/../../tests/php/include/process.inc';
require __DIR__ . '/../withdrawals_report.php';
require __DIR__ . '/Application.php';

const COLUMNS = ['rows', 'nested', 'ours'];
const PROGRAMS = [__DIR__ . '/laravel.php', __DIR__ . '/../../integrations/symfony/bench/lists.php'];

/** The first calls load classes, connect, and create the rows of the fence table. */
const WARM_UPS = 2;

/** @return array{Worker, int} network.php in front of a server, and its port */
function start_network(string $address): array
{
	putenv('TEST_PHP_EXTRA_ARGS=-n');
	$network = new Worker('require ' . var_export(__DIR__ . '/../network.php', true) . ';', [$address]);
	[$port] = $network->hear();
	// The proxy's own work makes up the rest of half a millisecond.
	$network->ask(450_000);
	return [$network, $port];
}

/**
 * @param array<string, mixed> $settings of the database, as Laravel has them
 * @return array<string, string>
 */
function environment(array $settings, int $redisPort): array
{
	$place = array_intersect_key($settings, array_flip(['host', 'port', 'unix_socket']));
	$place += ['dbname' => $settings['database'], 'user' => $settings['username']];
	$version = ['serverVersion' => $settings['driver'] === 'pgsql' ? '15' : '10.11.0-MariaDB'];
	return [
		'TEST_LOCK_PORT' => (string) $redisPort,
		'TEST_DATABASE' => (string) json_encode($settings),
		'DATABASE_URL' => "pdo-{$settings['driver']}://localhost?" . http_build_query($place + $version),
		'BENCH_DSN' => "{$settings['driver']}:" . urldecode(http_build_query($place, arg_separator: ';')),
	];
}

/**
 * @param array<string, string> $environment
 * @param list<int> $sizes
 * @param array<string, Worker> $networks those whose round trips are counted
 * @return array<string, array<int, array<string, array<string, list<float>>>>> by interface, size, unit and column
 */
function measure(CounterDatabase $database, array $environment, int $rounds, array $sizes, array $networks): array
{
	$costs = [];
	foreach (PROGRAMS as $program) {
		$ours = new Application($program, ['BENCH_SIDE' => 'ours'] + $environment);
		$control = new Application($program, ['BENCH_SIDE' => 'control'] + $environment);
		foreach ($ours->interfaces as $interface) {
			foreach ($sizes as $size) {
				$database->pdo->exec('UPDATE wallets SET cents = 0');
				for ($round = -WARM_UPS; $round < $rounds; $round++) {
					foreach ($round % 2 === 0 ? COLUMNS : array_reverse(COLUMNS) as $column) {
						$application = $column === 'ours' ? $ours : $control;
						$application->prepare($interface, $column, $size);
						round_trips($networks);
						$cost = ['time' => $application->run()] + round_trips($networks);
						foreach ($round < 0 ? [] : $cost as $unit => $amount) {
							$costs[$interface][$size][$unit][$column][] = $amount;
						}
					}
				}
				$due = (WARM_UPS + $rounds) * count(COLUMNS);
				if ($database->pdo->exec("UPDATE wallets SET cents = 0 WHERE cents = $due") !== $size) {
					throw new RuntimeException("$interface with $size locks has left a wrong balance");
				}
			}
		}
	}
	return $costs;
}

/**
 * @param array<string, Worker> $networks
 * @return array<string, float> since the last call
 */
function round_trips(array $networks): array
{
	return array_map(static fn (Worker $network): float => (float) $network->ask('count')[0], $networks);
}

/** @param array<string, list<float>> $columns */
function counts(array $columns): string
{
	return implode(' / ', array_map(static fn (string $column): float => median($columns[$column]), COLUMNS));
}

/**
 * @param array<string, list<float>> $times
 * @return list<string> our time, and the medians of each round's ratio to the row locks and to the nested locks
 */
function times(array $times): array
{
	$divide = static fn (float $ours, float $theirs): float => $ours / $theirs;
	$ratio = static fn (string $column): string =>
		sprintf('%.2f ×', median(array_map($divide, $times['ours'], $times[$column])));
	return [sprintf('%.1f ms', median($times['ours'])), $ratio('rows'), $ratio('nested')];
}

[, $driver, $rounds, $sizes] = $_SERVER['argv'];
$rounds = (int) $rounds;
$sizes = array_map(intval(...), explode(',', $sizes));
$redis = RedisServer::start(tcp: true);
$database = new CounterDatabase($driver);
$database->pdo->exec('CREATE TABLE wallets (id INT PRIMARY KEY, cents INT NOT NULL)');
$database->pdo->exec('INSERT INTO wallets VALUES (' . implode(', 0), (', range(1, 100)) . ', 0)');
$local = measure($database, environment($database->settings(), (int) $redis->port), $rounds, $sizes, []);

[$toRedis, $redisPort] = start_network("tcp://127.0.0.1:$redis->port");
[$toDatabase, $databasePort] = start_network("unix://{$database->socket()}");
$settings = ['host' => '127.0.0.1', 'port' => $databasePort] + $database->settings();
unset($settings['unix_socket']);
$networks = ['Redis' => $toRedis, 'database' => $toDatabase];
$distant = measure($database, environment($settings, $redisPort), $rounds, $sizes, $networks);

$titles = ['to row locks', 'to nested locks'];
$rows = ['' => ['round trips to Redis', 'to the database', 'local', ...$titles, '1 ms away', ...$titles]];
foreach ($distant as $interface => $bySize) {
	foreach ($bySize as $size => $costs) {
		$rows["$interface, $size locks"] = [
			counts($costs['Redis']),
			counts($costs['database']),
			...times($local[$interface][$size]['time']),
			...times($costs['time']),
		];
	}
}
$method = machine($rounds) . ', Symfony 7.';
echo "Round trips are those of row locks / nested locks / a list.\n\n", table($rows), "\n$method\n";
if (in_array('--write', $_SERVER['argv'], true)) {
	write_figures('lists', 'bench/README.md', table($rows) . "\n$method");
	$short = ['20 wallets' => ['row locks', "the framework's locks", 'a list']];
	foreach (['a Laravel job', 'a Symfony message'] as $interface) {
		$costs = $distant[$interface][20];
		$trips = static fn (string $column): string =>
			median($costs['Redis'][$column]) . ' + ' . median($costs['database'][$column]);
		$time = static fn (string $column): string => sprintf('%.0f ms', median($costs['time'][$column]));
		$short["$interface: round trips to Redis + to the database"] = array_map($trips, COLUMNS);
		$short["$interface: time"] = array_map($time, COLUMNS);
	}
	write_figures('lists', 'docs/reference/performance.md', table($short) . "\n$method");
}
