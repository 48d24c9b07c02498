<?php

declare(strict_types=1);

// For bench/grown --cold. Times requests with a new connection, whose columns take turns, and prints the medians.

namespace RedisLock\Bench\Grown;

use RedisLock\Pdo\Schema;
use RuntimeException;

require getenv('BENCH_LARAVEL') . '/autoload.php';
require __DIR__ . '/Database.php';
require __DIR__ . '/processes.php';

const REQUESTS = 21;
const DELAY_MICROSECONDS = 1_000;

/**
 * @param resource $output
 * @return array<mixed>
 */
function nextAnswer(mixed $output): array
{
	$line = (string) fgets($output);
	return json_decode($line, true) ?? throw new RuntimeException("The application has failed: $line");
}

/** @return array<string, array<string, array<string, list<float>>>> by request, unit and column: each round's cost */
function timeRequests(string $application, string $driver): array
{
	$processes = [];
	$pipes = [];
	$names = [];
	foreach (COLUMNS as $column) {
		$command = [...php(), __DIR__ . "/$application.php", $driver, $column];
		$processes[] = proc_open($command, [['pipe', 'r'], ['pipe', 'w']], $pipes[$column])
			?: throw new RuntimeException('The application has not started');
		$names = nextAnswer($pipes[$column][1]);
	}
	$costs = [];
	// The first round fills OPcache.
	for ($round = -1; $round < REQUESTS; $round++) {
		foreach ($names as $name) {
			foreach ($round % 2 === 0 ? $pipes : array_reverse($pipes) as $column => [$input, $output]) {
				fwrite($input, "$name\n");
				$cost = nextAnswer($output) + nextAnswer($output);
				foreach ($round < 0 ? [] : $cost as $unit => $amount) {
					$costs[(string) $name][(string) $unit][$column][] = (float) $amount;
				}
			}
		}
	}
	array_map(proc_close(...), $processes);
	return $costs;
}

/** @param list<float> $values */
function median(array $values): float
{
	sort($values);
	return $values[intdiv(count($values), 2)];
}

/** @param array<string, list<float>> $columns */
function medians(array $columns, int $decimals): string
{
	$format = static fn (string $column): string => number_format(median($columns[$column]), $decimals);
	return implode(' / ', array_map($format, COLUMNS));
}

/**
 * @param array<string, list<float>> $columns
 * @return float the median of each round's ratio between this tree and the control
 */
function ratio(array $columns): float
{
	$divide = static fn (float $ours, float $theirs): float => $ours / $theirs;
	return median(array_map($divide, $columns['this tree'], $columns['control']));
}

/** @param list<string> $applications */
function showRequests(string $title, string $driver, array $applications): void
{
	echo "\n| $title | round trips | the database's processor time, ms | relative to the control "
		. "| the request's time, ms | relative to the control |\n|---|---|---|---|---|---|\n";
	foreach ($applications as $application) {
		foreach (timeRequests($application, $driver) as $name => $costs) {
			printf(
				"| %s | %s | %s | %.2f × | %s | %.2f × |\n",
				$name,
				medians($costs['round trips'], 0),
				medians($costs['processor'], 2),
				ratio($costs['processor']),
				medians($costs['elapsed'], 1),
				ratio($costs['elapsed']),
			);
		}
	}
}

echo 'A cell with two figures has the ', implode(' / ', COLUMNS), ".\n";
foreach (array_slice($_SERVER['argv'], 1) as $driver) {
	$database = new Database($driver);
	$relay = startRelay($database, DELAY_MICROSECONDS);
	$database->create(Schema::create(...));
	if ($driver === 'mysql') {
		showRequests(getenv('TEST_MYSQL') ? 'MySQL' : 'MariaDB', $driver, ['laravel', 'symfony', 'plain']);
	} else {
		showRequests('PostgreSQL without functions', $driver, ['laravel', 'symfony', 'plain']);
		$database->connect()->exec('CREATE EXTENSION pgcrypto');
		showRequests('PostgreSQL with pgcrypto', $driver, ['laravel', 'symfony']);
		$database->growTo(1);
		showRequests('PostgreSQL, grown', $driver, ['laravel', 'symfony']);
	}
	proc_close($relay);
}
