<?php
declare(strict_types=1);

// The part "locks" of bench/withdrawals, which has checked the arguments: ROUNDS WITHDRAWALS [--write]

namespace RedisLock\Bench\Withdrawals;

use RedisLock\Tests\Withdrawals\Bank;

use function RedisLock\Tests\Withdrawals\expect;
use function RedisLock\Tests\Withdrawals\extra_statements;
use function RedisLock\Tests\Withdrawals\storm;

require __DIR__ . '/../tests/system/withdrawals/faults.php';
require __DIR__ . '/withdrawals_report.php';

const TITLES = [
	'laravel' => ['stock' => '`WithoutOverlapping`', 'once' => '`Fenced::once()`'],
	'symfony' => ['stock' => "Symfony's lock", 'once' => '`MessageLock::once()`'],
];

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
		$rows["$all withdrawals of one cent"][] = $title;
		$rows['time'][] = sprintf('%.1f s', median(array_column($results[$form], 'seconds')));
		$rows['attempts'][] = number_format(median(array_column($results[$form], 'attempts')));
		$rows['lost updates'][] = number_format(array_sum(array_column($results[$form], 'lost')));
		$cents = '';
		$repeated = '';
		$statements = '';
		if ($framework === 'laravel') {
			storm($bank = new Bank($framework, 'pgsql', isStock: $form === 'stock'), $form, $withdrawals);
			$books = books($bank, $form);
			$cents = number_format($books['cents']);
			$repeated = number_format($books['repeated']);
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

$rounds = (int) $_SERVER['argv'][1];
$withdrawals = (int) $_SERVER['argv'][2];
$machine = machine($rounds);
$laravel = measure('laravel', $rounds, $withdrawals);
$table = table(array_merge_recursive($laravel, measure('symfony', $rounds, $withdrawals)));
$headline = sprintf(
	"One benchmark queues %s withdrawals of one cent while it kills and pauses workers, deletes locks and\n"
		. 'dispatches duplicates. With only `WithoutOverlapping`, lost and duplicated writes led to a total of %s '
		. "cents.\nWith `Fenced::writes()` and `once()`, the total was %s cents.",
	number_format($withdrawals),
	...$laravel['cents taken under faults'],
);
publish('withdrawals', 'bench/README.md', "$table\n$machine, Symfony 7.", $headline);
