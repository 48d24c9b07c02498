<?php

declare(strict_types=1);

// For bench/backlogs, which has checked the arguments: ROUNDS FRAMEWORKS FORMS [--write]. The lists have spaces.

namespace RedisLock\Bench\Withdrawals;

use RedisLock\Tests\Withdrawals\Wallets;

require __DIR__ . '/../tests/system/withdrawals/Wallets.php';
require __DIR__ . '/withdrawals_report.php';

/**
 * The deposits for each wallet, the milliseconds of one deposit, the workers, and the deposits ahead of the transfer.
 * Even an early transfer must find both locks busy, so one deposit for each worker is ahead of it.
 */
const BACKLOGS = [
	'2 × 8 of 300 ms' => [8, 300, 3, 3],
	'2 × 8 of 100 ms' => [8, 100, 3, 3],
	'2 × 8 of 20 ms' => [8, 20, 4, 4],
	'2 × 60 of 100 ms' => [60, 100, 3, 3],
	'2 × 8 of 100 ms, last' => [8, 100, 3, 16],
];

/** After this many, the backlogs are left to run out, so that a starved transfer still ends. */
const MAX_DEPOSITS = 200;

/**
 * @param array{int, int, int, int} $backlog
 * @return int the deposits that have run between the transfer's dispatch and its start. If the transfer was dispatched
 *     last, only those that have overtaken it
 */
function count_rivals(string $framework, string $queue, string $form, array $backlog): int
{
	[$count, $milliseconds, $workers, $ahead] = $backlog;
	$wallets = new Wallets($framework, 'pgsql', $queue, $workers, ['TEST_FORM' => $form, 'TEST_TRIES' => '30']);
	$jobs = array_merge(...array_fill(0, $count, [[null, 1], [null, 2]]));
	array_splice($jobs, $ahead, 0, [[1, 2]]);
	$wallets->send($jobs, milliseconds: $milliseconds);
	$wallets->begin();
	$started = static function () use ($wallets, $count, $milliseconds, $ahead): array {
		foreach (count($wallets->transfers) < MAX_DEPOSITS ? [1, 2] : [] as $wallet) {
			$missing = $count - $wallets->pending($wallet);
			if ($missing > 0) {
				$wallets->send(array_fill(0, $missing, [null, $wallet]), milliseconds: $milliseconds);
			}
		}
		return $wallets->lines('after ' . ($ahead + 1));
	};
	$rivals = json_decode($wallets->superviseUntil('the transfer starts', $started)[0]);
	return count(array_filter($rivals, static fn (int $number): bool => $ahead === $workers || $number > $ahead));
}

[, $rounds, $frameworks, $forms] = $_SERVER['argv'];
$rounds = (int) $rounds;
$rows = ['deposits' => array_keys(BACKLOGS)];
foreach (explode(' ', $frameworks) as $framework) {
	foreach (Wallets::QUEUES[$framework] as $queue) {
		foreach (explode(' ', $forms) as $form) {
			$control = $framework === 'laravel' ? 'two middleware' : '`run()`';
			$title = ucfirst($framework) . ", `$queue`: " . ($form === 'list' ? 'a list' : $control);
			foreach (BACKLOGS as $name => $backlog) {
				$count = static fn (): int => count_rivals($framework, $queue, $form, $backlog);
				$rivals = array_map($count, range(1, max(1, $rounds)));
				$rows[$title][] = median($rivals) . ' (' . max($rivals) . ')';
				fwrite(STDERR, "$title, $name: " . implode(', ', $rivals) . "\n");
			}
		}
	}
}
$figures = table($rows) . "\n" . machine($rounds) . ', Symfony 7.';
echo "\n$figures\n";
if (in_array('--write', $_SERVER['argv'], true)) {
	write_figures('backlogs', 'bench/README.md', $figures);
}
