<?php
declare(strict_types=1);

// The part "peers" of bench/withdrawals, which has checked the arguments: ROUNDS WITHDRAWALS [--write]

namespace RedisLock\Bench\Withdrawals;

use PDO;
use RedisLock\Tests\Withdrawals\Bank;
use Worker;

use function RedisLock\Tests\Withdrawals\expect;

require __DIR__ . '/../tests/system/withdrawals/faults.php';
require_once __DIR__ . '/../tests/php/include/process.inc';
require __DIR__ . '/withdrawals_report.php';

const PEERS = ['rowLock' => 'a row lock', 'byHand' => '`WithoutOverlapping`, by hand', 'once' => '`Fenced::once()`'];

/** PostgreSQL behind network.php. */
final class DistantDatabase
{
	private readonly Worker $network;

	private readonly int $port;

	public function __construct()
	{
		preg_match('/host=([^;]+)/', (string) getenv('REDISLOCK_PGSQL_DSN'), $host);
		$socket = 'unix://' . ($host[1] ?? '') . '/.s.PGSQL.5432';
		putenv('TEST_PHP_EXTRA_ARGS=-n');
		$this->network = new Worker('require ' . var_export(__DIR__ . '/network.php', true) . ';', [$socket]);
		[$this->port] = $this->network->hear();
		// The proxy's own work makes up the rest of half a millisecond.
		$this->network->ask(450_000);
	}

	public function bank(string $form, int $accounts, int $workers): Bank
	{
		$address = ['host' => '127.0.0.1', 'port' => $this->port];
		return new Bank('laravel', 'pgsql', $form !== 'once', false, $accounts, $workers, $address);
	}

	/** Since the last call. */
	public function roundTrips(): int
	{
		return $this->network->ask('count')[0];
	}

	public function millisecondsPerRoundTrip(): float
	{
		$pdo = new PDO("pgsql:host=127.0.0.1;port=$this->port;dbname=postgres;user=redislock");
		return median(array_map(static function () use ($pdo): float {
			$start = hrtime(true);
			$pdo->exec('SELECT 1');
			return (hrtime(true) - $start) / 1e6;
		}, range(1, 200)));
	}
}

function check_books(Bank $bank, string $form): void
{
	$books = $bank->closeBooks();
	expect($books['repeated'] + $books['missing'] + $books['wrongBalances'] === 0, "$form makes each withdrawal once");
}

/** A session reports its flushes when it ends, so this ends all others first. */
function flushes(Bank $bank): int
{
	$bank->value('SELECT COUNT(pg_terminate_backend(pid, 60000)) FROM pg_stat_activity '
		. "WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()");
	$bank->value('SELECT pg_stat_force_next_flush()');
	return (int) $bank->value('SELECT wal_sync FROM pg_stat_wal');
}

/**
 * With one worker, so that no job meets contention or shares a flush.
 *
 * @return array{float, float} the round trips and the flushes of one job
 */
function count_costs(DistantDatabase $database, string $form, int $withdrawals): array
{
	$bank = $database->bank($form, accounts: 3, workers: 1);
	$bank->dispatch($bank->open($withdrawals), $form);
	$before = flushes($bank);
	$database->roundTrips();
	$bank->runFreely();
	$costs = [$database->roundTrips() / $withdrawals, (flushes($bank) - $before) / $withdrawals];
	check_books($bank, $form);
	return $costs;
}

function time_peer(DistantDatabase $database, string $form, int $accounts, int $withdrawals): float
{
	$bank = $database->bank($form, $accounts, workers: 4);
	$bank->dispatch($bank->open($withdrawals), $form);
	$seconds = $bank->runFreely();
	check_books($bank, $form);
	return $seconds;
}

$rounds = (int) $_SERVER['argv'][1];
$withdrawals = (int) $_SERVER['argv'][2];
$machine = machine($rounds);
$database = new DistantDatabase();
$distance = sprintf('A round trip to PostgreSQL took %.1f ms.', $database->millisecondsPerRoundTrip());
$rows = [number_format($withdrawals) . ' withdrawals' => array_values(PEERS)];
$forms = array_keys(PEERS);
foreach ([3, 1000] as $accounts) {
	$seconds = array_fill_keys(array_keys(PEERS), []);
	for ($round = 0; $round < $rounds; $round++) {
		foreach ($forms as $form) {
			$seconds[$form][] = time_peer($database, $form, $accounts, $withdrawals);
		}
		$forms = [...array_slice($forms, 1), $forms[0]];
	}
	$cell = static fn (array $times): string => sprintf('%.2f s', median($times));
	$rows['time on ' . number_format($accounts) . ' accounts'] = array_map($cell, array_values($seconds));
}
foreach (array_keys(PEERS) as $form) {
	[$roundTrips, $flushes] = count_costs($database, $form, 100);
	$rows['round trips to the database, for each job'][] = sprintf('%.1f', $roundTrips);
	$rows['flushed commits, for each job'][] = sprintf('%.1f', $flushes);
}
$headline = vsprintf(
	"Fencing costs an extra commit for each job. Running %s short jobs on three accounts took %s with a row lock,\n"
		. '%s with `WithoutOverlapping` and a duplicate check, and %s with `Fenced`.',
	[number_format($withdrawals), ...$rows['time on 3 accounts']],
);
publish('peers', 'docs/reference/performance.md', table($rows) . "\n$machine. $distance", $headline);
