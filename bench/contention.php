<?php

declare(strict_types=1);

// For bench/contention, which has checked the arguments: ROUNDS [PERFORMANCE-PAGE README]

namespace RedisLock\Bench\Contention;

use RuntimeException;

const TITLES = [
	'stock' => '`WithoutOverlapping`',
	'delayed' => 'with `releaseAfter(1)`',
	'old' => '`Fenced::writes()` of 1.3',
	'new' => '`Fenced::writes()`',
];

/** @return array<string, array<string, int|float>> by the kind of job, as result() in contention_app.php */
function run_scenario(string $form, string $scenario): array
{
	$php = (string) getenv('BENCH_PHP');
	if ($form === 'old') {
		$php = str_replace(getenv('BENCH_FOLDER') . '/redislock.so', getenv('BENCH_RELEASE') . '/redislock.so', $php);
	}
	$command = [...explode("\n", trim($php)), __DIR__ . '/contention_app.php', $form, $scenario];
	$process = proc_open(['env', "BENCH_PHP=$php", ...$command], [1 => ['pipe', 'w']], $pipes);
	$output = $process ? (string) stream_get_contents($pipes[1]) : '';
	return json_decode($output, true) ?? throw new RuntimeException("$scenario was not measured for $form: $output");
}

/** @param list<int|float> $values */
function median(array $values): float
{
	sort($values);
	return $values[intdiv(count($values), 2)];
}

/** @param array<string, list<string>> $rows */
function table(array $rows): string
{
	$text = "\n| | " . implode(' | ', TITLES) . " |\n" . str_repeat('|---', count(TITLES) + 1) . "|\n";
	foreach ($rows as $name => $cells) {
		$text .= "| $name | " . implode(' | ', $cells) . " |\n";
	}
	return $text;
}

$rounds = (int) $_SERVER['argv'][1];
preg_match('/^model name\s*:\s*(.+)$/m', (string) @file_get_contents('/proc/cpuinfo'), $processor);
$machine = sprintf(
	"\nMeasured at commit %s on %s, %d cores, load %.1f at the start, %s. PHP %s, Laravel 12, the %s queue.\n",
	trim((string) shell_exec('git -C ' . escapeshellarg(__DIR__) . ' rev-parse --short HEAD 2>/dev/null')) ?: '?',
	trim($processor[1] ?? php_uname('m')),
	(int) shell_exec('nproc'),
	(sys_getloadavg() ?: [0])[0],
	$rounds === 1 ? 'one round' : "$rounds rounds",
	PHP_VERSION,
	getenv('BENCH_QUEUE'),
);

$results = [];
for ($round = 0; $round < $rounds; $round++) {
	$forms = $round % 2 === 0 ? ['stock', 'old', 'new'] : ['new', 'old', 'stock'];
	foreach (['hot', 'long', 'withdrawals'] as $scenario) {
		// The time of releaseAfter(1) is mostly that of its delays, so one round tells it.
		foreach ($round === 0 ? ['delayed', ...$forms] : $forms as $form) {
			foreach (run_scenario($form, $scenario) as $kind => $result) {
				$results["$scenario $kind"][$form][] = $result;
			}
		}
	}
}

$all = static fn (string $jobs, string $form, string $what): array =>
	array_column($results[$jobs][$form] ?? [], $what);
$seconds = static fn (string $jobs, string $form): float => median($all($jobs, $form, 'seconds'));
$ratio = static fn (string $jobs, string $form): float => $seconds($jobs, $form) / $seconds($jobs, 'old');
$rows = [];
foreach (array_keys(TITLES) as $form) {
	$count = static fn (string $jobs, string $what): string => number_format(median($all($jobs, $form, $what)));
	$time = static fn (string $jobs, int $total): string => match (true) {
		$all($jobs, $form, 'done')[0] < $total => $count($jobs, 'done') . " after {$seconds($jobs, $form)} s",
		$form === 'delayed' => sprintf('%.1f s', $seconds($jobs, $form)),
		default => sprintf('%.2f s (%.2f ×)', $seconds($jobs, $form), $ratio($jobs, $form)),
	};
	$wait = static fn (string $jobs): string => sprintf('%.1f s', $seconds($jobs, $form));
	$rows['60 jobs of 100 ms for one lock: all are done'][] = $time('hot contended', 60);
	$rows['jobs that needed more than one try'][] = $count('hot contended', 'retried');
	$rows['deliveries'][] = $count('hot contended', 'deliveries');
	$rows['an unrelated job behind them waits'][] = $wait('hot unrelated');
	$rows['16 jobs meet a long holder: an unrelated job waits'][] = $wait('long unrelated');
	$rows['1,500 withdrawals of 2 ms from three accounts'][] = $time('withdrawals contended', 1500);
}
$texts = [table($rows) . $machine, table(array_slice($rows, 0, 5))];
echo $texts[0];

$misses = array_keys(array_filter([
	'a job has used a second try' =>
		array_sum([...$all('hot contended', 'new', 'retried'), ...$all('withdrawals contended', 'new', 'retried')]) > 0,
	'the job behind the 60 waits too long' => $seconds('hot unrelated', 'new') > $seconds('hot unrelated', 'stock') + 1,
	'the job behind the 16 waits too long' =>
		$seconds('long unrelated', 'new') > $seconds('long unrelated', 'stock') + 1,
	'the 60 jobs take too long' => $ratio('hot contended', 'new') > 1.1,
	'the withdrawals take too long' => $ratio('withdrawals contended', 'new') > 1.1,
]));
foreach (array_slice($_SERVER['argv'], 2) as $index => $page) {
	$place = "~<!-- bench: contention -->\n\K.*?(?=<!-- /bench -->)~s";
	$old = (string) file_get_contents($page);
	file_put_contents($page, preg_replace_callback($place, static fn (): string => "$texts[$index]\n", $old, 1));
}
if ($misses !== []) {
	fwrite(STDERR, 'Missed: ' . implode('; ', $misses) . "\n");
	exit(getenv('BENCH_NO_BARS') ? 0 : 1);
}
