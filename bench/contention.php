<?php

declare(strict_types=1);

// For bench/contention, which has checked the arguments: ROUNDS QUEUE,... SCENARIO,... [PERFORMANCE-PAGE]

namespace RedisLock\Bench\Contention;

use RuntimeException;

const FORMS = ['wait' => 'workers wait', 'return' => 'jobs return', 'wake' => 'a release wakes a job'];
const QUEUES = ['redis' => 'Laravel, Redis', 'database' => 'Laravel, database', 'doctrine' => 'Symfony, Doctrine'];
const SCENARIOS = ['short' => '60 × 100 ms', 'long' => '20 × 1 s', 'withdrawals' => '1,500 withdrawals of 2 ms'];

/** @return array<string, int|float> as play_burst() in contention_scenarios.php */
function run_scenario(string $queue, string $form, string $scenario): array
{
	$script = $queue === 'doctrine'
		? __DIR__ . '/../integrations/symfony/bench/contention.php'
		: __DIR__ . '/contention_laravel.php';
	$command = [...explode("\n", trim((string) getenv('BENCH_PHP'))), $script, $queue, $form, $scenario];
	$process = proc_open($command, [1 => ['pipe', 'w']], $pipes);
	$output = $process ? (string) stream_get_contents($pipes[1]) : '';
	return json_decode($output, true) ?? throw new RuntimeException("$queue $form $scenario was not measured: $output");
}

/** @return array<string, array<string, int|float>> by figure and form: the median, but of retried jobs the sum */
function measure(string $queue, string $scenario, int $rounds): array
{
	$values = [];
	$figures = [];
	for ($round = 0; $round < $rounds; $round++) {
		foreach (array_keys($round % 2 === 0 ? FORMS : array_reverse(FORMS)) as $form) {
			foreach (run_scenario($queue, $form, $scenario) as $figure => $value) {
				$values[$figure][$form][] = $value;
			}
		}
	}
	foreach ($values as $figure => $forms) {
		foreach ($forms as $form => $all) {
			sort($all);
			$figures[$figure][$form] = $figure === 'retried' ? array_sum($all) : $all[intdiv($rounds, 2)];
		}
	}
	return $figures;
}

/** @param array<string, array<string, int|float>> $figures */
function rows(string $title, array $figures): string
{
	$row = static fn (string $head, array $cells): string => "| $head | " . implode(' | ', $cells) . " |\n";
	$seconds = static fn (float $value): string => sprintf('%.1f s', $value);
	$times = [];
	foreach ($figures['seconds'] as $form => $time) {
		$times[] = match (true) {
			$figures['left'][$form] > 0 => sprintf('%d left after %.0f s', $figures['left'][$form], $time),
			$form === 'wait' => $seconds($time),
			default => sprintf('%.2f ×', $time / $figures['seconds']['wait']),
		};
	}
	$text = $row("$title | total time", $times);
	if (isset($figures['unrelated'])) {
		$text .= $row('| slowest unrelated job', array_map($seconds, $figures['unrelated']));
		$text .= $row('| deliveries', array_map(number_format(...), $figures['deliveries']));
	}
	return $text;
}

/**
 * @param array<string, array<string, int|float>> $figures
 * @return list<string>
 */
function misses(array $figures, float $maxRatio): array
{
	return array_keys(array_filter([
		'a job has used a second try' => $figures['retried']['wake'] > 0,
		'the jobs take too long' => $figures['seconds']['wake'] > $maxRatio * $figures['seconds']['wait'],
		'an unrelated job waits too long' =>
			isset($figures['unrelated']) && $figures['unrelated']['wake'] > $figures['unrelated']['return'] + 1,
	]));
}

[, $rounds, $queues, $scenarios, $page] = $_SERVER['argv'] + [4 => null];
preg_match('/^model name\s*:\s*(.+)$/m', (string) @file_get_contents('/proc/cpuinfo'), $processor);
$machine = sprintf(
	"\nMeasured at commit %s on %s, %d cores, %s. PHP %s, Laravel 12, Symfony 7.\n",
	trim((string) shell_exec('git -C ' . escapeshellarg(__DIR__) . ' rev-parse --short HEAD 2>/dev/null')) ?: '?',
	trim($processor[1] ?? php_uname('m')),
	(int) shell_exec('nproc'),
	($rounds === '1' ? 'one round' : "medians of $rounds rounds") . ' (the withdrawals run three times in each)',
	PHP_VERSION,
);

$table = "\n| | | " . implode(' | ', FORMS) . " |\n|---|---|---|---|---|\n";
echo $table;
$missed = '';
foreach (explode(',', $queues) as $queue) {
	foreach (array_diff(explode(',', $scenarios), $queue === 'redis' ? [] : ['withdrawals']) as $scenario) {
		$title = QUEUES[$queue] . ': ' . SCENARIOS[$scenario];
		// Unlike the bursts, the withdrawals keep the processors busy, so their time varies with the machine's speed.
		$figures = measure($queue, $scenario, (int) $rounds * ($scenario === 'withdrawals' ? 3 : 1));
		$rows = rows($title, $figures);
		echo $rows;
		$table .= $rows;
		foreach (misses($figures, $scenario === 'withdrawals' ? 1.1 : 1.15) as $miss) {
			$missed .= "Missed by $title: $miss\n";
		}
	}
}
echo $machine;
if ($page !== null) {
	$place = "~<!-- bench: contention -->\n\K.*?(?=<!-- /bench -->)~s";
	$old = (string) file_get_contents($page);
	file_put_contents($page, preg_replace_callback($place, static fn (): string => "$table$machine\n", $old, 1));
}
fwrite(STDERR, $missed);
exit($missed === '' || getenv('BENCH_NO_BARS') ? 0 : 1);
