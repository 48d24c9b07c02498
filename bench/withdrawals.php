<?php
declare(strict_types=1);

// For bench/withdrawals, which has checked the arguments: ROUNDS WITHDRAWALS [PERFORMANCE-PAGE README]

namespace RedisLock\Bench\Withdrawals;

use RedisLock\Tests\Withdrawals\Bank;

use function RedisLock\Tests\Withdrawals\expect;
use function RedisLock\Tests\Withdrawals\extra_statements;
use function RedisLock\Tests\Withdrawals\storm;

require __DIR__ . '/../tests/system/withdrawals/faults.php';

const TITLES = [
	'laravel' => ['stock' => '`WithoutOverlapping`', 'once' => '`Fenced::once()`'],
	'symfony' => ['stock' => "Symfony's lock", 'once' => '`MessageLock::once()`'],
];

/** @param list<int|float> $values */
function median(array $values): float
{
	sort($values);
	return $values[intdiv(count($values), 2)];
}

/** @return array{withdrawals: int, cents: int, repeated: int, missing: int, wrongBalances: int} */
function books(Bank $bank, string $form): array
{
	$books = $bank->closeBooks();
	$isRight = $books['repeated'] + $books['missing'] + $books['wrongBalances'] === 0;
	expect($form !== 'once' || $isRight, 'once() makes each withdrawal once');
	return $books;
}

/** @return array{seconds: float, attempts: int, lost: int} */
function time_round(string $framework, string $form, int $withdrawals): array
{
	$bank = new Bank($framework, 'pgsql', isStock: $form === 'stock', hasFaults: false);
	$bank->dispatch($bank->open($withdrawals), $form);
	$round = ['seconds' => $bank->runFreely(), 'attempts' => $bank->said('attempt')];
	$books = books($bank, $form);
	return $round + ['lost' => $withdrawals + $books['repeated'] - $books['missing'] - $books['cents']];
}

/** @return array<string, list<string>> for each row its two cells: the framework's own lock, and once() */
function measure(string $framework, int $rounds, int $withdrawals): array
{
	$results = ['stock' => [], 'once' => []];
	for ($round = 0; $round < $rounds; $round++) {
		foreach ($round % 2 === 0 ? ['stock', 'once'] : ['once', 'stock'] as $form) {
			$results[$form][] = time_round($framework, $form, $withdrawals);
		}
	}
	$all = number_format($withdrawals);
	$rows = [];
	foreach (TITLES[$framework] as $form => $title) {
		$seconds = array_column($results[$form], 'seconds');
		$ratios = array_map(fdiv(...), $seconds, array_column($results['stock'], 'seconds'));
		$rows["$all withdrawals of one cent"][] = $title;
		$rows['time'][] = sprintf('%.1f s (%.2f ×)', median($seconds), median($ratios));
		$rows['attempts'][] = number_format(median(array_column($results[$form], 'attempts')));
		$rows['lost updates'][] = number_format(array_sum(array_column($results[$form], 'lost')));
		$cents = $repeated = $statements = '';
		if ($framework === 'laravel') {
			storm($bank = new Bank($framework, 'pgsql', isStock: $form === 'stock'), $form, $withdrawals);
			$books = books($bank, $form);
			[$cents, $repeated] = [number_format($books['cents']), number_format($books['repeated'])];
		}
		if ($form === 'once') {
			$statements = extra_statements(new Bank($framework, 'pgsql'));
			expect($statements <= 1, "once() adds at most one statement, not $statements");
		}
		$rows['cents taken under faults'][] = $cents;
		$rows['withdrawals repeated under faults'][] = $repeated;
		$rows['statements added to a fenced transaction'][] = (string) $statements;
	}
	return $rows;
}

/** @param array<string, list<string>> $rows the first has the titles */
function table(array $rows): string
{
	$lines = [];
	foreach ($rows as $name => $cells) {
		$lines[] = "| $name | " . implode(' | ', $cells) . " |\n";
		if (count($lines) === 1) {
			$lines[] = str_repeat('|---', count($cells) + 1) . "|\n";
		}
	}
	return "\n" . implode('', $lines);
}

[$rounds, $withdrawals] = [(int) $_SERVER['argv'][1], (int) $_SERVER['argv'][2]];
preg_match('/^model name\s*:\s*(.+)$/m', (string) @file_get_contents('/proc/cpuinfo'), $processor);
$machine = sprintf(
	"\nMeasured at commit %s on %s, %d cores, load %.1f at the start, %d rounds. PHP %s, Laravel 12, Symfony 7.\n",
	trim((string) shell_exec('git -C ' . escapeshellarg(__DIR__) . ' rev-parse --short HEAD 2>/dev/null')) ?: '?',
	trim($processor[1] ?? php_uname('m')),
	(int) shell_exec('nproc'),
	(sys_getloadavg() ?: [0])[0],
	$rounds,
	PHP_VERSION,
);
$laravel = measure('laravel', $rounds, $withdrawals);
$both = table(array_merge_recursive($laravel, measure('symfony', $rounds, $withdrawals))) . $machine;
echo $both;
$texts = [$both, table(array_slice($laravel, 0, 5))];
foreach (array_slice($_SERVER['argv'], 3) as $index => $page) {
	$place = "~<!-- bench: withdrawals -->\n\K.*?(?=<!-- /bench -->)~s";
	$old = (string) file_get_contents($page);
	file_put_contents($page, preg_replace_callback($place, static fn (): string => "$texts[$index]\n", $old, 1));
}
